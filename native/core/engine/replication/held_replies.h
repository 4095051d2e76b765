// Holds back replies that expose data until the preceding writes are committed
// (state/replication/commit_offsets.h). They also wait while a primary has no lease
// (src/controller/node/roles/lease.ts). Output stays in the client's buffer, so the limits on client memory
// apply to it.
//
// A server with a journal has no commit offset. It holds only the replies to writes, and only while the
// journal's thread has yet to write those. The offsets of its held parts are those of the replication log.
#pragma once

#include <cstdint>
#include <functional>
#include <vector>

#include "engine/replication/changed_keys.h"
#include "persist/journal/journal_writer.h"
#include "state/core.h"

namespace kvasir {

class HeldReplies {
 public:
  struct Stats {
    uint64_t released = 0;   // batches of replies
    uint64_t wait_us = 0;    // total wait of those batches
    double recent_us = 0;    // a moving average
    uint64_t abandoned = 0;  // connections closed
  };

  HeldReplies(Core* core, const JournalWriter* journal)
      : changed_keys(core), core_(*core), journal_(*journal) {}

  // Whether this request's reply can expose data that are not committed.
  [[nodiscard]] bool exposes_data(const Pending& p) const;

  // Replies are being held, or will be after a write.
  [[nodiscard]] bool in_use() const {
    return core_.commits.enabled || !clients_.empty() || journal_.is_behind();
  }
  // The number of bytes at the front of c.out that may be sent.
  size_t sendable(Client& c);
  // The same without judging new output, which counts as held if it exposes data.
  [[nodiscard]] size_t released(const Client& c) const;
  // Queues the output that the commit offset now covers.
  void release();
  // Queues the output that waited for the journal, and no longer has to.
  void release_journaled();
  // Whether the journal's thread has yet to write the client's last write.
  [[nodiscard]] bool awaits_journal(const Client& c) const {
    return journal_.is_behind() && c.write_offset > journal_.written();
  }
  // Closes the clients whose replies will not be committed, so that they see an unknown outcome.
  void abandon_all(const char* reason);
  void abandon_writers(const char* reason);
  void abandon_older_than(uint64_t age_us);
  // Closes one client that is only kept for its held replies, to make room for a new one.
  void abandon_one_ended();
  void forget(Client& c);

  // Held replies and uncommitted log together exceed durable-replication-buffer-limit.
  [[nodiscard]] bool over_limit() const { return over_limit_; }
  // The client's input must not be read until over_limit() ends.
  [[nodiscard]] bool throttles(const Client& c) const { return over_limit_ && has_uncommitted(c); }

  [[nodiscard]] size_t clients() const { return clients_.size(); }
  [[nodiscard]] uint64_t bytes() const { return bytes_; }
  // Closes an abandoned client. The network layer still delivers its released() output.
  std::function<void(Client&)> close_abandoned = [this](Client& c) { core_.hooks->close(c); };
  Stats stats;
  ChangedKeys changed_keys;
  // From then on another node may have been elected; 0: never.
  uint64_t lease_ends_us = 0;

 private:
  [[nodiscard]] bool lacks_lease(uint64_t now_us) const {
    return lease_ends_us != 0 && now_us >= lease_ends_us && core_.commits.enabled && !core_.is_replica();
  }
  [[nodiscard]] bool has_uncommitted(const Client& c) const;
  [[nodiscard]] bool has_uncommitted_write(const Client& c) const;
  void examine(Client& c);
  void hold(Client& c, const HeldOutput::Part& part);
  // These return whether they have released a part.
  bool release_parts(Client& c, int64_t offset);
  bool release_committed(Client& c, int64_t committed, uint64_t now_us);
  template <class Predicate>
  void abandon_if(const char* reason, const Predicate& matches);

  Core& core_;
  const JournalWriter& journal_;
  std::vector<Client*> clients_;  // clients that have held output
  uint64_t bytes_ = 0;
  int64_t released_offset_ = -1;
  bool has_unresolved_ = false;  // a part has the offset kUnresolved
  bool awaits_lease_ = false;    // a part may wait for the lease alone
  bool over_limit_ = false;
  bool waits_for_journal_ = false;  // all held parts do
};

}  // namespace kvasir
