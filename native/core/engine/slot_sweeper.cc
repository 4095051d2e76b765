#include "engine/slot_sweeper.h"

#include <algorithm>

#include "base/clock.h"
#include "state/events.h"

namespace kvasir {

namespace {
constexpr size_t kChainsPerStep = 32;
constexpr uint64_t kSweepSliceUs = 1000;
}  // namespace

void SlotSweeper::sweep(int slot) {
  const auto same = [&](const SlotDeletion& d) { return d.slot() == slot; };
  if (std::none_of(slots_.begin(), slots_.end(), same)) slots_.emplace_back(slot);
}

void SlotSweeper::finish(const std::function<bool(int slot)>& is_ours) {
  const size_t finished = std::erase_if(slots_, [&](SlotDeletion& d) {
    if (!is_ours(d.slot())) return false;
    while (step(d)) {
    }
    return true;
  });
  if (finished > 0 && slots_.empty()) core_->hooks->emit(SlotsSweptEvent{});
}

void SlotSweeper::forget() {
  if (slots_.empty()) return;
  slots_.clear();
  core_->hooks->emit(SlotsSweptEvent{});
}

bool SlotSweeper::step(SlotDeletion& deletion) {
  Keyspace& ks = core_->keyspace;
  const bool lazy = ks.lazyfree_server_del;
  return deletion.step(ks, lazy, kChainsPerStep, [&](KeyWriter& key) {
    signals_->propagate_delete(ks.db(key.db().id()), key.name(), lazy);
    key.attribute_to_server();
    key.changed_without_event();
  });
}

bool SlotSweeper::run() {
  const uint64_t until_us = mono_us() + kSweepSliceUs;
  while (!slots_.empty() && mono_us() < until_us) {
    if (step(slots_.front())) continue;
    slots_.pop_front();
    if (slots_.empty()) core_->hooks->emit(SlotsSweptEvent{});
  }
  return !slots_.empty();
}

}  // namespace kvasir
