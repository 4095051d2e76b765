// The reply phase of a turn: queues the connections that have output and writes it to their sockets.
#pragma once

#include <vector>

#include "net/batch_io.h"
#include "net/connection_table.h"
#include "net/replica_feed.h"

namespace kvasir {

class ReplyWriter {
 public:
  ReplyWriter(Engine* engine, Poller* poller, const TurnState* turn, SocketEvents* events, BatchIo* batch_io,
              ConnectionTable* connections, ReplicaFeed* replica_feed)
      : engine_(engine),
        poller_(poller),
        turn_(*turn),
        events_(*events),
        batch_io_(*batch_io),
        connections_(*connections),
        replica_feed_(*replica_feed) {}

  void queue_flush(Connection& c) {
    if (c.flush_queued || c.closing) return;
    c.flush_queued = true;
    connections_.touch(c);
    queue_.push_back(&c);
    if (!turn_.running) poller_->wake();
  }
  [[nodiscard]] bool has_queued() const { return !queue_.empty(); }
  // Afterwards no output refers to the turn's ReplyArena.
  void send_queued();
  void send_queued_except(const Connection* busy);
  // Drops the output of all connections, which must be closing.
  void discard_output();

  // Queues the sends on the ring, to be submitted by its next wait; finish_sends() must follow that wait.
  // Returns false, having done nothing, if a connection needs an ordinary send.
  bool defer_sends_to_ring();
  void finish_sends();

  // Writes as much as the socket takes. Returns false if the connection is closing.
  bool flush(Connection& c);
  void on_writable(Connection& c);
  // Makes the poller report every connection with blocked output again.
  void retry_writes();

 private:
  void handle_batch_results();
  bool handle_write_result(Connection& c, ssize_t n);
  void flush_and_settle(Connection& c);

  Engine* engine_;
  Poller* poller_;
  const TurnState& turn_;
  SocketEvents& events_;
  BatchIo& batch_io_;
  ConnectionTable& connections_;
  ReplicaFeed& replica_feed_;
  std::vector<Connection*> queue_;
  BatchIo::Results results_;  // for the first connections of queue_
};

}  // namespace kvasir
