#include "engine/cluster/slot_sweeper.h"

#include <algorithm>

#include "base/system/clock.h"
#include "engine/cluster/slot_databases.h"
#include "engine/replication/propagator.h"
#include "search/index/catalog.h"
#include "state/events.h"

namespace kvasir {

namespace {
constexpr size_t kChainsPerStep = 32;
constexpr uint64_t kMinSweepSliceUs = 250, kMaxSweepSliceUs = 1000;
}  // namespace

bool SlotSweeper::has_data(int slot) const {
  Keyspace& ks = core_->keyspace;
  bool found = false;
  for_each_database_of_slot(ks, slot, [&](const Database& db) {
    found |= db.slot(slot) != nullptr && !db.slot(slot)->keys.empty();
    found |= ks.whole.contains(db.id()) && !core_->search->indexes(db.id()).empty();
  });
  return found;
}

void SlotSweeper::sweep(int slot) {
  // A queued slot is hidden. So are the slots of a failed import, and their job reveals them.
  const bool hidden = core_->keyspace.db(0).hidden(slot);
  const auto same = [&](const SlotDeletion& d) { return d.slot() == slot; };
  if (hidden && std::any_of(slots_.begin(), slots_.end(), same)) return;
  slots_.emplace_back(slot);
  if (!hidden) set_moved(slot, true);
}

void SlotSweeper::set_moved(int slot, bool moved) {
  if (core_->moved_slots.test(static_cast<size_t>(slot)) == moved) return;
  core_->moved_slots.set(static_cast<size_t>(slot), moved);
  hide_slot(core_->keyspace, slot, moved);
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
  for (const SlotDeletion& d : slots_) set_moved(d.slot(), false);
  slots_.clear();
  core_->hooks->emit(SlotsSweptEvent{});
}

void SlotSweeper::flush_whole_database(int db) {
  Keyspace& ks = core_->keyspace;
  if (ks.db(db).all_keys() == 0 && core_->search->indexes(db).empty()) return;
  // Reported as a flush, it would fail the next import of the slot.
  Signals muted;
  Signals* const signals = ks.exchange_signals(&muted);
  ks.flush(db, true);
  ks.exchange_signals(signals);
  const Slice argv[] = {kSweepCommand, "ASYNC"};
  parts_.propagator.record(db, argv);
}

bool SlotSweeper::step(SlotDeletion& deletion) {
  Keyspace& ks = core_->keyspace;
  if (const int db = ks.whole_database_in(deletion.slot()); db >= 0) flush_whole_database(db);
  const bool lazy = ks.lazyfree_server_del;
  const size_t chains = ks.changes_may_be_slow() ? 1 : kChainsPerStep;
  const bool more = deletion.step(ks, lazy, chains, [&](KeyWriter& key) {
    parts_.propagator.record_delete(key.db().id(), key.name(), lazy);
    key.attribute_to_server();
    key.changed_without_event();
  });
  if (!more) set_moved(deletion.slot(), false);
  return more;
}

bool SlotSweeper::run(uint64_t clients_us) {
  const uint64_t until_us = mono_us() + std::clamp(clients_us, kMinSweepSliceUs, kMaxSweepSliceUs);
  while (!slots_.empty() && mono_us() < until_us) {
    if (step(slots_.front())) continue;
    slots_.pop_front();
    if (slots_.empty()) core_->hooks->emit(SlotsSweptEvent{});
  }
  return !slots_.empty();
}

}  // namespace kvasir
