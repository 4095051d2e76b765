#include "engine/persistence/snapshot_upkeep.h"

#include <algorithm>
#include <cstring>

#include "base/system/clock.h"
#include "base/threads/background.h"
#include "state/core.h"

namespace kvasir {

namespace {

constexpr uint64_t kMinUpkeepSliceUs = 250;
constexpr uint64_t kMaxUpkeepSliceUs = 20000;
// A read from the page cache ends much sooner than a timer can fire, so the loop stays awake for this long.
constexpr uint64_t kCachedReadUs = 300;
constexpr size_t kTrimFromBytes = size_t{12} << 20;

}  // namespace

bool SnapshotUpkeep::run(uint64_t clients_us) {
  SnapshotMemory& memory = core_.keyspace.snapshot_memory();
  bool more;
  if (awaits_queue_) {
    // The writes that have waited get a turn before the next slice can fill the queue again.
    more = memory.reopen_spill_queue();
    awaits_queue_ = !more;
  } else {
    more = maintain(clients_us);
    awaits_queue_ = memory.spill_queue_full();
  }
  if (memory.read_started_us() == 0) return more;
  return memory.collect_reads() || more || mono_us() < memory.read_started_us() + kCachedReadUs;
}

uint64_t SnapshotUpkeep::due_us() const {
  const SnapshotMemory& memory = core_.keyspace.snapshot_memory();
  return memory.spill_queue_full() || memory.read_started_us() != 0 ? core_.mono_us : 0;
}

bool SnapshotUpkeep::maintain(uint64_t clients_us) {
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
