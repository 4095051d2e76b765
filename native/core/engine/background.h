// Background work, run in time slices between event loop turns and in the cron.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "engine/persistence/snapshot_upkeep.h"
#include "keyspace/dict_upkeep.h"
#include "keyspace/expire_cycle.h"
#include "state/core.h"

namespace kvasir {

class BackgroundSaves;
class DatabaseLimits;
class Defragmenter;
class Eviction;
class LatencyMonitor;
class Loading;
class SlicedCommands;
class SlotExports;
class SlotSweeper;
class Tier;
class Waits;

class Background {
 public:
  struct Parts {
    Defragmenter& defrag;
    Eviction& eviction;
    SlotExports& exports;
    LatencyMonitor& latency;
    DatabaseLimits& limits;
    Loading& loading;
    BackgroundSaves& saves;
    SlicedCommands& sliced;
    SlotSweeper& sweeper;
    const std::unique_ptr<Tier>& tier;
    Waits& waits;
  };

  Background(Core* core, const Parts& parts);

  // Periodic work on the data, hz times a second: expiry, table sizes, defragmentation.
  void cron(int64_t hz);
  // Deletes every key and field whose time has come, however long that takes. For a clock that a test moves.
  void expire_all_due();
  // The slice at the end of a turn. True: there is more, and the loop should turn again soon.
  bool between_turns() { return run_slices(Commands::kMayStart); }
  // The same, but no client's command starts, and no loaded data appear.
  void between_synchronous_requests() { run_slices(Commands::kWait); }
  // Whether no background work is due and no message is waiting to be sent.
  [[nodiscard]] bool is_idle() const;
  // When between_turns() must run next, as mono_us(); 0: no deadline.
  [[nodiscard]] uint64_t due_us() const { return snapshot_upkeep_.due_us(); }
  // Notes a flush (-1: of all databases), to be reported to the control plane between turns. The report
  // cannot be immediate, because a load flushes on a fiber, which must not enter JavaScript.
  void report_flush(int db);

 private:
  enum class Commands : uint8_t { kMayStart, kWait };

  bool run_slices(Commands commands);
  // A slice of the running long command. True: the loop should turn again soon.
  bool run_long_command(uint64_t clients_us);
  [[nodiscard]] bool tier_wants_time() const;
  // Whether this server deletes expired keys at the moment.
  [[nodiscard]] bool deletes_expired() const {
    const Keyspace& ks = core_.keyspace;
    return core_.debug.active_expire && !ks.mode.replica && !ks.import_mode && !ks.expire_paused &&
           !ks.is_loading();
  }

  Core& core_;
  const Parts parts_;
  ExpireCycle expire_cycle_;
  ReplicaKeyExpiry replica_keys_;
  SnapshotUpkeep snapshot_upkeep_;
  DictUpkeep dicts_;
  bool flushed_all_ = false;
  std::vector<int> flushed_slots_;
  // thread_cpu_us() after the last slices, if a long command, eviction or snapshot upkeep is unfinished; else
  // 0.
  uint64_t slices_ended_cpu_us_ = 0;
};

}  // namespace kvasir
