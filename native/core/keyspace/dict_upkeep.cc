#include "keyspace/dict_upkeep.h"

#include <algorithm>
#include <chrono>

#include "base/system/clock.h"

namespace kvasir {

namespace {
// Each slot visited costs a cache miss, so a run visits fewer slots when no dict is rehashing.
constexpr int kSlotsPerRun = 4096, kSlotsPerIdleRun = 256;
}  // namespace

bool DictUpkeep::maintain(Database& db, int slot, bool rehash, uint64_t end) {
  SlotDict* d = db.mutable_slot(slot);
  if (d == nullptr) return true;
  d->keys.resize_if_needed();
  if (!rehash || !d->keys.rehashing()) return true;
  const uint64_t now = mono_us();
  return now < end && !d->keys.rehash_for(std::chrono::microseconds(end - now));
}

void DictUpkeep::run(bool rehash, int64_t hz) {
  for (int i = 0; i < ks_.databases(); i++) ks_.db(i).free_empty_slots();
  const uint64_t end = mono_us() + 10000 / static_cast<uint64_t>(std::max<int64_t>(1, hz));
  int slots = kSlotsPerIdleRun;
  for (int i = 0; i < ks_.databases(); i++) {
    if (rehash && ks_.db(i).table_usage().rehashing > 0) slots = kSlotsPerRun;
  }
  const int all = ks_.databases() * (ks_.clustered() ? Database::kSlots : 1);
  for (int n = std::min(slots, all); n > 0; n--) {
    // The next run resumes at an unfinished slot.
    if (!maintain(ks_.db(db_), slot_, rehash, end)) return;
    slot_ = ks_.db(db_).next_with_dict(slot_ + 1);
    if (slot_ < Database::kSlots) continue;
    slot_ = 0;
    db_ = (db_ + 1) % ks_.databases();
  }
}

}  // namespace kvasir
