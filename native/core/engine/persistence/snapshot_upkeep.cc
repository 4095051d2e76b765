#include "engine/persistence/snapshot_upkeep.h"

#include <algorithm>
#include <cstring>

#include "base/system/clock.h"
#include "base/threads/background.h"
#include "commands/memory_room.h"
#include "state/core.h"

namespace kvasir {

namespace {

constexpr uint64_t kMinUpkeepSliceUs = 250;
constexpr uint64_t kMaxUpkeepSliceUs = 20000;
// A read from the page cache ends much sooner than a timer can fire, so the loop stays awake for this long.
constexpr uint64_t kCachedReadUs = 300;
constexpr size_t kTrimFromBytes = size_t{12} << 20;

}  // namespace

SnapshotUpkeep::SnapshotUpkeep(Core* core) : core_(*core) {
  core->keyspace.snapshots().is_at_ceiling = [core] { return spare_memory(*core) == 0; };
}

bool SnapshotUpkeep::run(uint64_t clients_us) {
  SnapshotMemory& memory = core_.keyspace.snapshot_memory();
  const bool more = maintain(clients_us);
  if (memory.read_started_us() == 0) return more;
  return memory.collect_reads() || more || mono_us() < memory.read_started_us() + kCachedReadUs;
}

uint64_t SnapshotUpkeep::due_us() const {
  const SnapshotMemory& memory = core_.keyspace.snapshot_memory();
  return !memory.has_queue_room() || memory.read_started_us() != 0 ? core_.mono_us : 0;
}

bool SnapshotUpkeep::maintain(uint64_t clients_us) {
  Snapshots& snapshots = core_.keyspace.snapshots();
  if (!snapshots.active() && !unfinished() && !snapshots.memory().should_spill()) return false;
  snapshots.enforce_ceiling();
  // While snapshots exceed their memory budget, a slice is twice as long as the clients' work before it, so
  // that spilling keeps up with the writers.
  const uint64_t wanted_us = snapshots.memory().should_spill() ? 2 * clients_us : clients_us;
  unfinished_ = snapshots.maintain(mono_us() + std::clamp(wanted_us, kMinUpkeepSliceUs, kMaxUpkeepSliceUs));
  return unfinished_;
}

void SnapshotUpkeep::cron() {
  SnapshotMemory& memory = core_.keyspace.snapshot_memory();
  if (const int error = memory.take_spill_error(); error != 0) {
    core_.log(LogLevel::kWarning,
              "Cannot write a snapshot spill file in the data directory: %s. Snapshot data stays in memory "
              "and may exceed snapshot-memory-limit.",
              strerror(error));
  }
  if (core_.keyspace.snapshots().take_reached_ceiling()) {
    core_.log(LogLevel::kWarning,
              "A snapshot was given up, because the old values that it had to keep would have exhausted the "
              "memory. Use a faster disk, or leave more memory above maxmemory.");
  }
  if (core_.keyspace.snapshots().active() || memory.used() != 0) return;
  if (memory.reset_peak() >= kTrimFromBytes) run_in_background(mem_return_large);
}

}  // namespace kvasir
