// maxmemory: keeps the data within the limit by evicting keys before commands run.
//
// A run evicts until memory is within the limit or its time budget (maxmemory-eviction-tenacity) is used up.
// It then continues between turns, for as long as the clients took. The limit applies to used_memory minus
// unsent replication data and memory held only by snapshots, because evicting keys would make both of those
// grow.
//
// No key is evicted in place of memory that the background thread is about to free. Eviction first lets that
// thread finish the values that it has. It does not wait for later ones, which may never stop coming.
//
// The event loop never waits. Writes that outrun eviction or that thread are postponed
// (engine/memory/growth_limit.h).
//
// Invariants, which evict_key() asserts: an evicted key is in no protected database and no hidden slot, it
// has a deadline under a volatile policy, and eviction is not suspended.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <unordered_map>

#include "engine/memory/growth_limit.h"
#include "keyspace/eviction.h"

namespace kvasir {

class Core;
class HeldReplies;
class LatencyMonitor;
class Propagator;
class ReplicationLog;
class SlicedCommands;
class SlotExports;
class Tier;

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
    const std::unique_ptr<Tier>& tier;
  };

  Eviction(Core* core, const Parts& parts);

  // Evicts keys if memory is over the limit. Must not be called while a command runs.
  // Once a run has used up its time, requests leave the rest to run_slice(), unless they are `urgent`: they
  // may allocate, and cannot be postponed.
  EvictResult run(bool urgent = false);
  // The slice at the end of a turn in which clients took `clients_us`.
  EvictResult run_slice(uint64_t clients_us);
  // With a tier: evicts the idle keys that cannot move, if they crowd out strings. Precedes the sweep.
  void evict_crowding_keys(uint64_t clients_us);
  // Whether a request that may allocate, and holds `input` bytes, may run. To be called after run().
  bool admit_growth(size_t input);
  // True once when the requests that admit_growth() has refused should be tried again.
  bool released();
  // Whether a slot import must fail, because it has displaced too many keys. Its own keys cannot be evicted,
  // so one that does not fit would empty the server first. To be called before each of its writes.
  bool refuses_import(uint64_t client_id);
  // The import is not refused while `within_estimate` returns true (room/room.h).
  void expect_import(uint64_t client_id, std::function<bool()> within_estimate);
  void forget_import(uint64_t client_id) { imports_.erase(client_id); }
  // The limit was lowered: start evicting at the end of this turn, even if no command arrives.
  void begin() {
    running_ = true;
    backlog_ = {};
  }
  // Whether run_slice() should be called at the end of the turn.
  [[nodiscard]] bool running() const { return running_; }

  // The primary decides what to evict, or the data must not change now.
  [[nodiscard]] bool is_suspended() const;
  // The mono_us() at which a run that begins now must end.
  [[nodiscard]] uint64_t run_deadline_us(uint64_t at_least_us) const;
  // Returns the bytes freed in the keyspace and in search indexes, or in a tier's full file.
  int64_t evict_key(const EvictionSampler::Pick& pick, bool frees_file);

  // Refreshes Keyspace::evictable_key_bytes, once a second or when the evictable keys have halved or doubled.
  // Commands cannot take that sample themselves, because they may be in the middle of an edit.
  void sample_evictable_keys();

  // Whether memory is within a limit that is set, and run() has nothing to do.
  [[nodiscard]] bool is_idle() const;

  // Bytes of used_memory that do not count (mem_not_counted_for_evict).
  [[nodiscard]] size_t not_counted() const;
  [[nodiscard]] size_t bytes_over_limit() const;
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

  // The state of one period above the limit.
  struct Backlog {
    GrowthLimit growth;
    bool is_out_of_time = false;
    // While eviction waits for the background thread, which sets it.
    std::shared_ptr<std::atomic<bool>> frees_done;
    // The excess when that wait began. After it, so much is evicted although other values are pending.
    size_t due_bytes = 0;
  };
  // How long a run may take, in µs.
  struct Budget {
    uint64_t at_least_us;
    bool even_if_behind;
  };

  EvictResult run_for(Budget budget);
  // The part of bytes_over_limit() for which keys may be evicted.
  [[nodiscard]] size_t excess() const;
  // Takes the current excess, and evicts keys for what other means cannot free.
  EvictResult reduce(size_t over, Budget budget);
  // Has the strings compressed that were stored plain while memory was plentiful. Meanwhile writes wait as
  // they do for eviction, under any policy.
  EvictResult compress_first(size_t over, Budget budget);
  EvictResult evict(size_t bytes, uint64_t limit_us);
  // Sets pick_. Returns false if there is no candidate.
  bool pick(EvictionSampler& sampler);
  bool pick_resident_first();
  [[nodiscard]] bool must_compare_deadlines() const;
  // Whether eviction must wait for the background thread. Begins or ends that wait.
  bool await_frees();
  // evict_key() for pick_.
  size_t evict_picked(bool frees_file);
  EvictResult note(EvictResult result);

  Core& core_;
  const Parts parts_;
  EvictionSampler sampler_;
  EvictionSampler resident_sampler_, immovable_sampler_;  // with a tier
  size_t picks_of_any_key_ = 0;                           // left, after no resident key was found
  EvictionSampler::Pick pick_;
  bool running_ = false;
  Backlog backlog_;
  EvictionRule backlog_rule_;                          // the policy under which it began
  size_t least_refused_input_ = SIZE_MAX;              // SIZE_MAX: no request waits
  uint64_t evicted_ = 0;                               // for maxmemory; unlike the statistic, never reset
  std::unordered_map<uint64_t, ImportStart> imports_;  // by client id
  size_t sampled_keys_ = 0;
  int64_t sampled_s_ = 0;
  uint64_t exceeded_us_ = 0;
  uint64_t exceeded_since_us_ = 0;  // 0: within the limit
};

}  // namespace kvasir
