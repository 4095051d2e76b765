// Active expiry: deletes expired keys and hash fields that no command accesses.
//
// The algorithm is Valkey's (active-expire-effort 1..10). A slow cycle starts hz times a second and may use a
// quarter of the time (more with more effort). It scans each database's keys with a deadline, a few per step,
// and stays in a database while over 6 % of the recent samples (less with more effort) are expired. If a
// cycle hits its time limit, fast cycles of 1 ms follow between event loop turns, with equally long pauses.
//
// A cycle has two jobs, keys and fields, which alternate in going first. Fields need no sampling: each
// database's deadline index yields the next hash with an expired field, and a step removes a few of them
// (field_expiry.cc).
//
// Unlike in Valkey, a slow cycle does not use its 25 ms in one piece. It runs in slices between
// turns, and its unused time is dropped when the next cycle starts. A slice lasts as long as the turn before
// it, from kMinSliceUs to kSliceUs. The work per second is the same, and no client waits for longer than a
// slice.
#pragma once

#include <cstdint>

#include "keyspace/keyspace.h"

namespace kvasir {

class ExpireCycle {
 public:
  using Clock = uint64_t (*)();  // monotonic, in microseconds
  static constexpr uint64_t kMinSliceUs = 200, kSliceUs = 1000;

  explicit ExpireCycle(Keyspace* ks, Clock clock) : ks_(*ks), clock_(clock) {}

  int effort = 1;  // active-expire-effort

  // Begins a slow cycle and runs its first slice. Returns the microseconds spent.
  uint64_t begin(int64_t hz);
  // Between two turns of the loop: the next slice of a slow cycle, or a fast cycle if one is due. Returns the
  // microseconds spent.
  uint64_t between_turns();
  // A cycle has begun that has work and time left: the loop should turn again soon.
  [[nodiscard]] bool unfinished() const { return active_; }
  // between_turns() may have something to do.
  [[nodiscard]] bool wants_time() const { return active_ || time_limited_; }
  // Abandons the current cycle, because this server must no longer expire keys.
  void cancel() { active_ = time_limited_ = false; }

 private:
  enum class End : uint8_t { kFinished, kTimeLimit };

  void start(bool all_databases, uint64_t budget_us);
  // Works for up to limit_us.
  End run(uint64_t limit_us);
  End run_keys(uint64_t start, uint64_t limit_us);
  End run_fields(uint64_t start, uint64_t limit_us);
  void finish(End end);
  [[nodiscard]] int level() const { return effort - 1; }

  Keyspace& ks_;
  Clock clock_;

  // --- the current cycle ---
  bool active_ = false;
  uint64_t budget_us_ = 0;       // time left
  uint64_t slice_ended_us_ = 0;  // 0: it has had no slice
  int databases_left_ = 0;       // databases not visited yet
  int database_quota_ = 0;       // how many more databases with expiring keys may be visited
  uint64_t sampled_ = 0, expired_ = 0;
  int64_t surplus_ = 0;  // in this database: thousandths of expired samples above the acceptable share
  uint64_t hashes_sampled_ = 0, hashes_due_ = 0;

  // --- from cycle to cycle ---
  int next_db_ = 0, next_fields_db_ = 0;
  bool fields_first_ = false;
  bool time_limited_ = false;  // the last cycle ended by its time limit
  uint64_t last_fast_us_ = 0;
};

// Deletes expired keys among those written on a writable replica (Keyspace::replica_keys), for up to a
// millisecond.
class ReplicaKeyExpiry {
 public:
  explicit ReplicaKeyExpiry(Keyspace* ks) : ks_(*ks) {}
  void run();

 private:
  Keyspace& ks_;
  std::pair<int, std::string> cursor_{0, ""};  // the last key looked at
};

}  // namespace kvasir
