// Keeps memory within maxmemory by moving strings to the tier's file, and tells Eviction when that cannot
// help. See docs/internals/tier.md.
//
// Most of the work is done between turns. No request is postponed for it: one that finds memory well above
// the limit first moves what the requests before it have added.
#pragma once

#include <cstdint>
#include <span>

#include "base/tier/tier_file.h"
#include "keyspace/tier/tier_sweep.h"

namespace kvasir {

class Core;
class Eviction;
struct Command;

class Tier {
 public:
  enum class State : uint8_t {
    kOk,
    kFull,        // the file cannot take the excess, so maxmemory-policy applies
    kExhausted,   // little of the memory holds strings that can move, so maxmemory-policy applies
    kWriteError,  // writes that may allocate are refused, and nothing is evicted
  };

  // Core::tier must be set. `is_forced`: see TierSweep.
  Tier(Core* core, const Eviction* eviction, bool is_forced);

  // To be called before a command, or between the keys of a load. It does not enter JavaScript.
  State make_room();
  // The slice at the end of a turn in which clients took `clients_us`.
  void run_slice(uint64_t clients_us);
  [[nodiscard]] bool wants_time() const;
  void cron();
  // If the tier is forced, moves the keys of a command that has just run.
  void after_command(int db, const Command& command, std::span<const Slice> argv);

  [[nodiscard]] State state() const;
  [[nodiscard]] bool is_forced() const { return sweep_.is_forced; }
  // The memory above maxmemory that must cause no eviction: what the file can still take, but no more than
  // loaded values and client buffers if the sweep is exhausted.
  [[nodiscard]] size_t exempt_bytes() const;

 private:
  // Brings the members up to date with the memory in use. Returns the bytes above maxmemory.
  size_t observe();
  // Until `bytes` have moved, the time is up or the sweep cannot go on. With 0, until the end of the lap.
  void sweep(size_t bytes, uint64_t until_us);
  [[nodiscard]] bool can_sweep() const;
  void sample();
  void end_lap();
  void await_frees();
  void enforce_ceiling();
  [[nodiscard]] bool cannot_refuse_writes() const;
  [[nodiscard]] size_t maxmemory() const;

  Core& core_;
  const Eviction& eviction_;
  TierFile& file_;
  TierSweep sweep_;

  size_t seen_memory_ = 0;
  uint64_t seen_loaded_bytes_ = 0;
  size_t owed_bytes_ = 0;     // added above maxmemory, and not moved yet
  size_t loaded_excess_ = 0;  // loaded above maxmemory, and not made up for yet
  // The peak of client buffers in this turn. Those of a closed client are freed only at its end.
  size_t buffer_bytes_ = 0;

  uint32_t sampled_at_ = 0;  // Keyspace::lru_clock
  size_t moved_since_sample_ = SIZE_MAX;
  size_t movable_bytes_ = 0;  // by the last sample

  // An exhausted sweep rests between laps, which check whether it still is exhausted.
  enum class Phase : uint8_t { kMoving, kResting, kChecking } phase_ = Phase::kMoving;
  uint64_t lap_us_ = 0, rest_until_us_ = 0;
  size_t exhausted_excess_ = 0;  // the lowest since the sweep became exhausted

  bool has_failed_snapshot_ = false;
  int64_t retried_s_ = 0, next_warning_s_ = 0;
};

}  // namespace kvasir
