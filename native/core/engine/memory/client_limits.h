// Closes clients that exceed client-output-buffer-limit or maxmemory-clients.
//
// Output is checked while it is written, but a client is not closed in the middle of a command: the handler
// may be using the client's state, and a transaction must run to its end. So admit_output() only marks the
// client, and enforce_output_limit() closes it when the command has ended.
//
// Without maxmemory-clients, a server with compression or a tier bounds only the copies that those have made
// (state/clients/reply_copies.h), to a quarter of maxmemory. They are summed whenever enough new ones have
// been made to pass that bound. Copies that wait for a commit are exempt, up to
// durable-replication-buffer-limit, because their client cannot read them yet.
//
// Invariant: no client is closed for bytes that its socket has taken.
#pragma once

#include "state/core.h"

namespace kvasir {

class ReplicationThrottle;
class SlotExports;

// The bound on the copies in unsent replies, as a part of maxmemory.
constexpr int64_t kReplyCopiesPercent = 25;

class ClientLimits {
 public:
  struct Parts {
    SlotExports& exports;
    ReplicationThrottle& throttle;
  };

  ClientLimits(Core* core, const Parts& parts);

  // The Reply::Limit of a connection. It neither closes the client nor enters JavaScript.
  bool admit_output(Client& c, size_t bytes);
  // True if the client is over its class's output limit, or has lost output. It is then closed, logged and
  // counted.
  bool enforce_output_limit(Client& c);
  // Whether the memory of all clients together has a limit of either kind.
  [[nodiscard]] bool limits_total() const {
    return (core_.settings.maxmemory_clients | static_cast<int64_t>(core_.settings.bounds_reply_copies)) != 0;
  }
  // Call when a client's memory use has changed in the middle of a turn. Updates the total before the next
  // command.
  void client_changed(Client& c) {
    if (limits_total() && !c.flags.close_asap) core_.client_memory.update(c);
  }
  // Closes the largest clients until the rest are within that limit.
  void evict_clients();

 private:
  [[nodiscard]] OutputLimit limit_of(const Client& c) const;
  bool is_over_output_limit(Client& c);
  void evict(Client& c);
  // 0 if there is none.
  [[nodiscard]] size_t bound_of_copies() const;
  [[nodiscard]] bool is_output_beyond_total(const Client& c, size_t used) const;
  [[nodiscard]] bool is_sum_of_copies_due() const;
  void evict_holders_of_copies();

  Core& core_;
  const Parts parts_;
  uint64_t next_sum_at_ = 0;  // a value of MemoryAccount::reply_copy_bytes
  // The commit offset at the last sum, if the copies that it exempted could pass the bound once released.
  int64_t next_sum_after_commit_ = INT64_MAX;
  int64_t summed_s_ = 0;
};

}  // namespace kvasir
