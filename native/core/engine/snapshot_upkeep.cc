#include "engine/snapshot_upkeep.h"

#include <algorithm>
#include <cstring>

#include "base/background.h"
#include "base/clock.h"
#include "state/core.h"

namespace kvasir {

namespace {

constexpr uint64_t kMinUpkeepSliceUs = 250;
constexpr uint64_t kMaxUpkeepSliceUs = 20000;
constexpr size_t kTrimFromBytes = size_t{12} << 20;

}  // namespace

bool SnapshotUpkeep::run(uint64_t clients_us) {
  Snapshots& snapshots = core_.keyspace.snapshots();
  if (!snapshots.active() && !unfinished() && !snapshots.memory().should_spill()) return false;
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
  if (core_.keyspace.snapshots().active() || memory.used() != 0) return;
  if (memory.reset_peak() >= kTrimFromBytes) run_in_background(mem_return_large);
}

}  // namespace kvasir
