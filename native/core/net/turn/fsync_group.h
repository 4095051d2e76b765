// Group commit for `appendfsync always`.
//
// The clients that one fsync releases send their next writes at about the same time. A write that arrives
// just after the event loop has polled would wait for this turn's fsync and then need a second one. So before
// an fsync, the clients of the previous one are polled again. This never blocks, and a client is still read
// only once per turn.
//
// This class does not use the Poller, whose events would also send replies that are not durable yet.
#pragma once

#include <poll.h>

#include <vector>

#include "net/turn/request_reader.h"

namespace kvasir {

class FsyncGroup {
 public:
  // Reads the clients of the previous fsync that have input and were not yet served in this turn.
  void read_late_clients(RequestReader& reader);
  // Records the clients of this turn, which ends in an fsync.
  void remember(const ConnectionTable& connections) { members_ = connections.touched(); }

 private:
  std::vector<ConnectionHandle> members_;
  std::vector<pollfd> sockets_;
};

}  // namespace kvasir
