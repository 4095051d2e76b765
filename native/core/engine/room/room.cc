#include "engine/room/room.h"

#include "base/check.h"
#include "base/tier/tier_file.h"
#include "engine/engine.h"
#include "engine/room/need.h"
#include "keyspace/memory.h"

namespace kvasir {

namespace {

// A sample of a small import can miss its only large key, so it may pass its estimate by this share of
// maxmemory too.
constexpr double kMaxmemoryError = 0.05;

// The server's keys, or some of them.
struct Holding {
  size_t bytes = 0;     // in memory and in the tier
  size_t tierable = 0;  // the part that the tier holds or could hold
};

size_t saturating_minus(size_t a, size_t b) { return a - std::min(a, b); }

size_t least_of(size_t estimate) { return static_cast<size_t>(static_cast<double>(estimate) * kNeedLow); }

Holding evictable_of(Core& core, const SlotMask& visible, const Holding& all) {
  const EvictionRule& rule = core.settings.eviction;
  if (rule.order == EvictionOrder::kNone || core.keyspace.import_mode) return {};
  Keyspace& ks = core.keyspace;
  if (rule.candidates == KeyIndex::kAll && !ks.protects_any_database())
    return {least_of(all.bytes), least_of(all.tierable)};
  const KeySample sample = sample_keys(ks, visible, rule.candidates, is_evictable);
  const TierableBytes strings = estimate_tierable_bytes(sample);
  const size_t bytes = estimate_slot_memory(ks, visible, rule.candidates, is_evictable);
  return {least_of(saturating_minus(bytes, deferred_savings(core, sample))),
          least_of(strings.resident + strings.cold)};
}

// Grows with the memory of the slots. Unlike a sample of them, it misses no large key.
int64_t memory_less_other_slots(Engine& engine, const SlotMask& slots) {
  Keyspace& ks = engine.core.keyspace;
  const size_t other =
      estimate_slot_memory(ks, ~slots) + engine.stream.held_bytes() + ks.snapshot_memory().exempt();
  return static_cast<int64_t>(used_memory() + TierFile::current_cold_bytes()) - static_cast<int64_t>(other);
}

}  // namespace

Room measure_room(Engine& engine, size_t dataset) {
  Core& core = engine.core;
  Keyspace& ks = core.keyspace;
  DCHECK(core.settings.maxmemory != 0);
  // A hidden slot is being imported or deleted.
  SlotMask hidden;
  for (int s = 0; s < Database::kSlots; s++) hidden[static_cast<size_t>(s)] = ks.db(0).hidden(s);
  const size_t freeable =
      estimate_slot_memory(ks, hidden) +
      (core.compression == nullptr ? 0 : deferred_savings(core, sample_keys(ks, ~hidden)));
  const size_t cold = TierFile::current_cold_bytes();
  const size_t used = saturating_minus(used_memory() + cold, engine.eviction.not_counted() + freeable);

  Holding all{.bytes = saturating_minus(dataset + cold, freeable + ks.snapshot_memory().exempt())};
  if (core.tier != nullptr)
    all.tierable = saturating_minus(cold, estimate_tierable_bytes(sample_keys(ks, hidden)).cold) +
                   estimate_tierable_bytes(sample_keys(ks, ~hidden)).resident;

  const size_t capacity = core.tier == nullptr ? 0 : core.tier->capacity();
  const auto without = [&](const Holding& deleted) {
    const size_t in_file = std::min(capacity, saturating_minus(all.tierable, deleted.tierable));
    return Space{.memory = core.settings.maxmemory + static_cast<int64_t>(in_file) -
                           static_cast<int64_t>(saturating_minus(used, deleted.bytes)),
                 .tier = capacity - in_file};
  };
  const Replication& replication = core.replication;
  return {.free = without({}),
          .evicting = without(evictable_of(core, ~hidden, all)),
          .flushed = without(all),
          .unfilled_backlog = replication.recording()
                                  ? saturating_minus(replication.backlog_size, engine.stream.held_bytes())
                                  : 0};
}

size_t room_for_slots(const Room& room, size_t tierable) {
  const int64_t signed_bytes =
      room.evicting.memory + static_cast<int64_t>(std::min(room.evicting.tier, tierable));
  const auto bytes = static_cast<size_t>(std::max<int64_t>(signed_bytes, 0));
  // Each byte of an import also enters the backlog, until that is full.
  return bytes - std::min(room.unfilled_backlog, bytes / 2);
}

void admit_import(Engine& engine, uint64_t client_id, const SlotMask& slots, size_t bytes) {
  const double allowed = static_cast<double>(bytes) * kNeedHigh +
                         static_cast<double>(engine.core.settings.maxmemory) * kMaxmemoryError;
  const int64_t most = memory_less_other_slots(engine, slots) + static_cast<int64_t>(allowed);
  engine.eviction.expect_import(
      client_id, [&engine, slots, most] { return memory_less_other_slots(engine, slots) <= most; });
}

}  // namespace kvasir
