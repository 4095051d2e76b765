#include "engine/replication/changed_keys.h"

#include <algorithm>
#include <array>
#include <span>
#include <utility>

#include "base/hashing/hash.h"
#include "state/requests/command_keys.h"

namespace kvasir {

namespace {

constexpr uint16_t kChangeEntries = 1 << 14;

std::array<uint16_t, 2> change_entries_of(uint64_t hash) {
  return {static_cast<uint16_t>(hash % kChangeEntries), static_cast<uint16_t>((hash >> 32) % kChangeEntries)};
}

}  // namespace

ChangedKeys::ChangedKeys(Core* core)
    : KeyObserver(&core->keyspace.observers, kObserveChanges | kObservePresence), core_(*core) {}

void ChangedKeys::reset() {
  offsets_ = std::vector<int64_t>(core_.commits.enabled ? kChangeEntries : 0, -1);
  marked_ = std::vector<uint16_t>(offsets_.size());
  marked_count_ = 0;
  mark_all();
  set_observing(core_.commits.enabled);
}

void ChangedKeys::mark(uint64_t hash) {
  for (const uint16_t entry : change_entries_of(hash)) {
    if (std::exchange(offsets_[entry], kUnstamped) != kUnstamped) marked_[marked_count_++] = entry;
  }
  // A read that deletes an expired key or field shows that deletion.
  if (core_.execution != nullptr) core_.execution->client.flags.exposes_data = true;
}

void ChangedKeys::stamp() {
  // A script logs its changes only at its end.
  if (core_.execution != nullptr || core_.busy != nullptr) return;
  const int64_t offset = core_.commits.last_write(core_.replication.offset());
  for (const uint16_t entry : std::span(marked_).first(marked_count_)) offsets_[entry] = offset;
  marked_count_ = 0;
  if (floor_ == kUnstamped) floor_ = offset;
}

bool ChangedKeys::are_committed(const Pending& p) const {
  const int64_t committed = core_.commits.committed();
  if (floor_ > committed) return false;
  const auto is_committed = [&](uint64_t hash) {
    const auto [first, second] = change_entries_of(hash);
    return std::min(offsets_[first], offsets_[second]) <= committed;
  };
  if (p.hash != 0 && p.command->single_key()) return is_committed(p.hash);
  bool all = true;
  each_key(*p.command, p.args(),
           [&](int index) { all = all && is_committed(hash_bytes(p.request.argv[index])); });
  return all;
}

}  // namespace kvasir
