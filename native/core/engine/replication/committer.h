// Advances the commit offset of `durable-replication` (state/replication/commit_offsets.h), once per event
// loop turn. A primary commits what its required replicas have acknowledged, and announces that to replicas
// that ask. A replica acknowledges what it has applied. The control plane decides which replicas are required
// (src/replication/in-sync-set.ts).
#pragma once

#include <cstdint>
#include <vector>

#include "state/core.h"

namespace kvasir {

class AofWriter;
class HeldReplies;
class JournalWriter;
class PrimaryStream;
class Propagator;

class Committer {
 public:
  struct Parts {
    AofWriter& aof;
    HeldReplies& held;
    JournalWriter& journal;
    PrimaryStream& primary_stream;
    Propagator& propagator;
  };

  Committer(Core* core, const Parts& parts);

  void set_enabled(bool enabled);
  // Commits nothing until require(), and then only after the required replicas have acknowledged the log.
  void suspend();
  // Sets the replicas that must acknowledge a write before it is committed. `replicas` are client IDs; an
  // unknown ID blocks all commits. `copies` is the number of replicas that count for min-replicas-to-write.
  // Nothing is committed while `replicas` has fewer entries than that setting.
  void require(std::vector<uint64_t> replicas, int64_t copies);
  // Called when a full sync starts to replace the data set, or has replaced it.
  void data_replaced();
  void role_changing(bool to_replica);

  // Called after the AOF was written, while durable-replication is on.
  void run();
  void cron();
  // When run() must be called although no input has come; 0: never.
  [[nodiscard]] uint64_t due_us() const { return alarm_at_us_; }
  // On a replica: the next run() has to ask the primary for its commit offset.
  [[nodiscard]] bool has_unrequested_wait() const;
  // Answers a replica that waits for a commit offset while durable-replication is off.
  void announce_off();
  // The highest offset that a replica may acknowledge. A restart must not lose what it has acknowledged.
  [[nodiscard]] int64_t acknowledgeable() const;

  // Identifies this replica's copy of the data in its ACKs. 0: the replica does not ask to join the set of
  // required replicas.
  uint64_t copy_id = 0;
  uint64_t max_hold_ms = 0;
  // The control plane is woken at this interval while a write waits for its commit; 0: never.
  uint64_t alarm_ms = 0;

 private:
  [[nodiscard]] bool requires_too_few() const;
  void commit_acknowledged();
  void time_oldest_write();
  void announce(Slice value);
  void announce_commit();
  void request_announcement();

  Core& core_;
  const Parts parts_;
  bool suspended_ = true;
  std::vector<uint64_t> required_;
  int64_t logged_ = -1;  // with the AOF on, the offset up to which it has been written
  int64_t polled_ = -1;  // the last write for which REPLCONF GETACK was sent
  int64_t timed_write_ = -1;
  uint64_t timed_since_us_ = 0;
  uint64_t alarm_at_us_ = 0;
};

}  // namespace kvasir
