// The reply phase of a turn: queues the connections that have output and writes it to their sockets.
#pragma once

#include <vector>

#include "engine/memory/client_limits.h"
#include "engine/replication/held_replies.h"
#include "net/connections/connection_table.h"
#include "net/replication/replica_feed.h"
#include "net/threads/io_threads.h"
#include "replog/replication_log.h"
#include "state/core.h"

namespace kvasir {

class ReplyWriter {
 public:
  struct Parts {
    ClientLimits& client_limits;
    Core& core;
    HeldReplies& held;
    ReplicationLog& stream;
  };

  ReplyWriter(const Parts& parts, Poller* poller, const TurnState* turn, SocketEvents* events,
              IoThreads* io_threads, ConnectionTable* connections, ReplicaFeed* replica_feed)
      : parts_(parts),
        poller_(poller),
        turn_(*turn),
        events_(*events),
        io_threads_(*io_threads),
        connections_(*connections),
        replica_feed_(*replica_feed) {}

  void queue_flush(Connection& c) {
    if (c.flush_queued || c.closing) return;
    c.flush_queued = true;
    connections_.touch(c);
    queue_.push_back(c.handle);
    if (!turn_.running) poller_->wake();
  }
  [[nodiscard]] bool has_queued() const { return !queue_.empty(); }
  // Sends the queued output. Afterwards no output refers to the turn's ReplyArena, except that of `busy`, the
  // client whose long command is running. That output stays queued.
  void send_queued(const Connection* busy = nullptr);
  // Drops the output of all connections, which must be closing.
  void discard_output();

  // Writes as much as the socket takes, but only a piece of Client::output_backlog. Returns false if the
  // connection is closing.
  bool flush(Connection& c);
  void on_writable(Connection& c);
  // Makes the poller report every connection with blocked output again.
  void retry_writes();

 private:
  size_t sendable_bytes(Connection& c) {
    return parts_.held.in_use() ? parts_.held.sendable(c) : c.out.bytes();
  }
  bool handle_write_result(Connection& c, ssize_t n);
  bool drop_unsendable(Connection& c, size_t bytes);
  void flush_and_settle(Connection& c);
  void close_writers_if_lease_expired(const Connection* busy);

  const Parts parts_;
  Poller* poller_;
  const TurnState& turn_;
  SocketEvents& events_;
  IoThreads& io_threads_;
  ConnectionTable& connections_;
  ReplicaFeed& replica_feed_;
  std::vector<ConnectionHandle> queue_;
  uint64_t replied_offset_ = 0;  // in cluster mode, the end of the replication log at the last send
};

}  // namespace kvasir
