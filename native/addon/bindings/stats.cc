// Implements src/native/stats.ts.
#include "base/tier/tier_file.h"
#include "generated.h"
#include "keyspace/lazyfree.h"

namespace kvasir::js {

NativeStats StatsBinding::counters() {
  const SnapshotMemory& snapshots = core.keyspace.snapshot_memory();
  const IoThreads& threads = reactor.io_threads();
  const BackgroundSaves::Progress saving = engine.saves.progress();
  return {
      .current_save_keys_processed = saving.delivered,
      .current_save_keys_total = saving.keys,
      .rdb_last_cow_size = engine.saves.last_peak_memory().rdb,
      .aof_last_cow_size = engine.saves.last_peak_memory().aof,
      .dirty = core.keyspace.dirty(),
      .server_time_usec = core.wall_us,
      .mem_snapshots = snapshots.used(),
      .mem_snapshots_peak = snapshots.peak(),
      .lru_clock = core.keyspace.lru_clock,
      .io_threads = threads.size(),
      .io_threads_active = threads.active() ? 1 : 0,
  };
}

void StatsBinding::reset() {
  engine.load.reset_rates();
  core.counters = {};
  core.keyspace.stats = {};
  core.database_stats.reset();
  engine.eviction.reset_stats();
  core.slot_stats.reset();
  lazyfree_reset_stats();
  MemoryAccount::current().compression.expansions = 0;
  if (core.tier != nullptr) core.tier->stats = {};
  engine.defrag.reset_stats();
  engine.aof.reset_stats();
  engine.held.stats = {};
  engine.throttle.activations = 0;
  for (const auto& c : core.table.all()) {
    c->calls = c->nsec = c->rejected = c->failed = 0;
    c->histogram.reset();
  }
}

std::vector<std::tuple<std::string, Number, std::vector<std::tuple<Number, Number>>>>
StatsBinding::histograms() {
  std::vector<std::tuple<std::string, Number, std::vector<std::tuple<Number, Number>>>> rows;
  for (const auto& c : core.table.all()) {
    if (c->histogram.count() == 0) continue;
    std::vector<std::tuple<Number, Number>> powers;
    c->histogram.for_each_power([&](int64_t us, uint64_t sum) { powers.emplace_back(us, sum); });
    rows.emplace_back(c->fullname, c->histogram.count(), std::move(powers));
  }
  return rows;
}

}  // namespace kvasir::js
