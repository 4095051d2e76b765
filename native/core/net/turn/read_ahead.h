// Reads the sockets of blocked, postponed and throttled clients without parsing.
//
// The end of a connection comes after its input: a FIN waits behind a full receive window, and TLS's
// close_notify is a record like any other. So the end can be detected only by reading. The input goes to
// Connection::buffered, and counts against client-query-buffer-limit and maxmemory-clients.
//
// For a reset or a TLS error, see ConnectionTable::lose_peer(). After EOF the peer may
// have gone or may still read, and the server cannot tell which. The client is then *half-closed*:
//
//   - a wait for keys or replicas ends as if it had timed out, and so does any later one;
//   - a wait for a pause ends the connection, and its requests are dropped;
//   - otherwise the requests that arrived run in order, except those that take data (see consumes_data())
//     and later writes to their keys.
//     While other clients' held replies fill their limit, they run only up to the first read.
#pragma once

#include "net/connections/connection_table.h"
#include "net/turn/turn_stats.h"

namespace kvasir {

class ReadAhead {
 public:
  ReadAhead(Core* core, TurnStats* stats, SocketEvents* events, ConnectionTable* connections)
      : core_(*core), stats_(*stats), events_(*events), connections_(*connections) {}

  // Buffers the input that has arrived. May close the connection or end its wait.
  void read(Connection& c);
  // Reads all input received so far, to detect an EOF that the poller has not reported yet. May close the
  // connection.
  void probe(Connection& c);

 private:
  [[nodiscard]] size_t buffer_limit(const Connection& c) const;
  void fill(Connection& c, size_t limit);
  void abandon_wait(Connection& c);

  Core& core_;
  TurnStats& stats_;
  SocketEvents& events_;
  ConnectionTable& connections_;
};

// Whether the command pops or claims data for its caller, so that the data is lost or stranded if nobody
// reads the reply.
bool consumes_data(const Command& command);

}  // namespace kvasir
