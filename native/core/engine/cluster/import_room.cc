#include "engine/cluster/import_room.h"

#include <algorithm>

#include "base/tier/tier_file.h"
#include "engine/engine.h"
#include "keyspace/memory.h"

namespace kvasir {

namespace {

// The rest of the evictable memory is a margin for the error of the estimates.
constexpr size_t kUsableEvictablePercent = 90;
// An import is within its estimate up to these shares of the estimate and of maxmemory above it.
constexpr size_t kEstimateErrorPercent = 25, kMaxmemoryErrorPercent = 5;

bool evicts_for_import(const Core& core) {
  return core.settings.eviction.order != EvictionOrder::kNone && !core.keyspace.import_mode;
}

size_t evictable_in(Core& core, const SlotMask& visible, size_t visible_dataset) {
  const EvictionRule& rule = core.settings.eviction;
  if (!evicts_for_import(core)) return 0;
  const size_t sampled = estimate_slot_memory(core.keyspace, visible, rule.candidates);
  return rule.candidates == KeyIndex::kAll ? std::max(sampled, visible_dataset) : sampled;
}

// Grows with the memory of the slots. Unlike a sample of them, it misses no large key.
int64_t memory_less_other_slots(Engine& engine, const SlotMask& slots) {
  Keyspace& ks = engine.core.keyspace;
  const size_t other =
      estimate_slot_memory(ks, ~slots) + engine.stream.held_bytes() + ks.snapshot_memory().exempt();
  return static_cast<int64_t>(used_memory() + TierFile::current_cold_bytes()) - static_cast<int64_t>(other);
}

}  // namespace

size_t import_room(Engine& engine, size_t dataset, size_t tierable) {
  Core& core = engine.core;
  Keyspace& ks = core.keyspace;
  // A hidden slot is being imported or deleted.
  SlotMask hidden;
  for (int s = 0; s < Database::kSlots; s++) hidden[static_cast<size_t>(s)] = ks.db(0).hidden(s);
  const size_t hidden_bytes = estimate_slot_memory(ks, hidden);
  const size_t cold = TierFile::current_cold_bytes();
  dataset += cold;
  const size_t visible_dataset = dataset - std::min(dataset, hidden_bytes + ks.snapshot_memory().exempt());
  const size_t available = engine.eviction.not_counted() + hidden_bytes +
                           evictable_in(core, ~hidden, visible_dataset) / 100 * kUsableEvictablePercent;
  const size_t used = used_memory() + cold;
  size_t limit = core.settings.maxmemory;
  if (core.tier != nullptr) {
    const auto tierable_in = [&](const SlotMask& slots, KeyIndex index) {
      return estimate_tierable_bytes(sample_keys(ks, slots, index));
    };
    // The file also holds the present strings that eviction leaves.
    size_t staying = cold - std::min(cold, tierable_in(hidden, KeyIndex::kAll).cold) +
                     tierable_in(~hidden, KeyIndex::kAll).resident;
    if (evicts_for_import(core)) {
      const TierableBytes evictable = tierable_in(~hidden, core.settings.eviction.candidates);
      staying -= std::min(staying, (evictable.resident + evictable.cold) / 100 * kUsableEvictablePercent);
    }
    limit += std::min(core.tier->capacity(), staying + tierable);
  }
  return limit - std::min(limit, used - std::min(used, available));
}

void admit_import(Engine& engine, uint64_t client_id, const SlotMask& slots, size_t bytes) {
  const size_t allowed = bytes + bytes / 100 * kEstimateErrorPercent +
                         static_cast<size_t>(engine.core.settings.maxmemory) / 100 * kMaxmemoryErrorPercent;
  const int64_t most = memory_less_other_slots(engine, slots) + static_cast<int64_t>(allowed);
  engine.eviction.expect_import(
      client_id, [&engine, slots, most] { return memory_less_other_slots(engine, slots) <= most; });
}

}  // namespace kvasir
