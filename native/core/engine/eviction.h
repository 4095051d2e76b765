// maxmemory: keeps the data within the limit by evicting keys before commands run.
//
// A run evicts until memory is within the limit or its time budget (maxmemory-eviction-tenacity) is used up.
// It then continues between turns, while commands are served. The limit applies to used_memory minus unsent
// replication data and memory held only by snapshots, because evicting keys would make both of those grow.
//
// No key is evicted in place of memory that the background thread is about to free: a run ends while values
// are pending there.
//
// Writes that outrun eviction or that thread meet one ceiling: a margin above the lowest use since memory
// went over the limit, or above the limit itself once eviction has run out of keys. Before a request that may
// allocate, a run goes on until memory is below the ceiling, whatever its time budget.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <unordered_map>

#include "keyspace/eviction.h"

namespace kvasir {

class Core;
class HeldReplies;
class LatencyMonitor;
class Propagator;
class ReplicationLog;
class SlicedCommands;
class SlotExports;

enum class EvictResult : uint8_t {
  kOk,       // within the limit, or eviction is suspended
  kRunning,  // over the limit, and eviction continues between turns
  kFail,     // over the limit with nothing to evict: DENYOOM commands must be refused
};

class Eviction {
 public:
  struct Parts {
    SlotExports& exports;
    HeldReplies& held;
    LatencyMonitor& latency;
    Propagator& propagator;
    SlicedCommands& sliced;
    ReplicationLog& stream;
  };

  Eviction(Core* core, const Parts& parts);

  // Evicts keys if memory is over the limit. Must not be called while a command runs.
  // before_growth: the request that follows may allocate.
  EvictResult run(bool before_growth = false);
  // Whether a slot import must fail, because it has displaced too many keys. Its own keys cannot be evicted,
  // so one that does not fit would empty the server first. To be called before each of its writes.
  bool refuses_import(uint64_t client_id);
  // The import is not refused while `within_estimate` returns true (import_room.h).
  void expect_import(uint64_t client_id, std::function<bool()> within_estimate);
  void forget_import(uint64_t client_id) { imports_.erase(client_id); }
  // The limit was lowered: start evicting at the end of this turn, even if no command arrives.
  void begin() {
    running_ = true;
    tolerated_excess_ = SIZE_MAX;
  }
  // Whether run() should be called at the end of the turn.
  [[nodiscard]] bool running() const { return running_; }

  // Bytes of used_memory that do not count (mem_not_counted_for_evict).
  [[nodiscard]] size_t not_counted() const;
  // Time spent over the limit, in µs: in total, and in the current period (0 if within the limit).
  [[nodiscard]] uint64_t exceeded_us() const { return exceeded_us_ + present_exceeded_us(); }
  [[nodiscard]] uint64_t present_exceeded_us() const;
  // CONFIG RESETSTAT
  void reset_stats() { exceeded_us_ = exceeded_since_us_ = 0; }

 private:
  struct ImportStart {
    size_t candidates;
    uint64_t evicted;
    std::function<bool()> within_estimate;  // may be empty
  };

  // Bytes above the limit.
  [[nodiscard]] size_t excess() const;
  // Takes the current excess, and evicts keys for what other means cannot free.
  EvictResult reduce(size_t over, bool before_growth);
  EvictResult evict(size_t bytes, bool before_growth);
  // Blocks while the excess is above `tolerated` and values are pending.
  void wait_for_lazyfree(size_t tolerated);
  // Returns the bytes freed in the keyspace and in search indexes.
  int64_t evict_key(const EvictionSampler::Pick& pick);
  EvictResult note(EvictResult result);

  Core& core_;
  const Parts parts_;
  EvictionSampler sampler_;
  EvictionSampler::Pick pick_;
  bool running_ = false;
  size_t tolerated_excess_ = SIZE_MAX;                 // the ceiling, in bytes above the limit
  EvictionRule ceiling_rule_;                          // the policy under which the ceiling was set
  uint64_t evicted_ = 0;                               // unlike the statistic, never reset
  std::unordered_map<uint64_t, ImportStart> imports_;  // by client id
  uint64_t exceeded_us_ = 0;
  uint64_t exceeded_since_us_ = 0;  // 0: within the limit
};

}  // namespace kvasir
