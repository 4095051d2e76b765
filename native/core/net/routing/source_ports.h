// The source ports of the relays' connections to the primary.
//
// A relay closes first when its client does, so its port stays in TIME_WAIT for a minute. The kernel passes
// over such ports when it chooses one, and short connections would use up all of the host's. But Linux lets a
// socket that names its port take over a connection in TIME_WAIT, if TCP timestamps are on. So the kernel
// chooses each port once, and later relays name it. They hold little more than one port per open connection.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "net/sockets/socket.h"

namespace kvasir {

class SourcePorts {
 public:
  // As start_connecting(). After a failure the socket has no descriptor, and errno is set.
  Socket connect(const std::string& address, int port, const std::string& source);
  // The connection from this port is being closed.
  void release(int port) { released_.push_back(static_cast<uint16_t>(port)); }

 private:
  // Tries released ports, as long as more than `resting` are left.
  Socket reuse(const std::string& address, int port, const std::string& source, size_t resting);

  std::vector<uint16_t> released_;  // oldest first
};

}  // namespace kvasir
