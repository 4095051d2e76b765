#include "net/routing/source_ports.h"

#include <algorithm>
#include <cerrno>

namespace kvasir {

namespace {

// The most recently released ports rest, so that the primary's host has seen the end of their connections.
constexpr size_t kRestingPorts = 32;
// For one connection. An attempt fails if another socket has taken the port meanwhile.
constexpr int kMaxReuseAttempts = 4;

Socket connect_from(const std::string& address, int port, const std::string& source, int source_port) {
  bool mptcp = false;
  return Socket(start_connecting(address, port, source, &mptcp, source_port));
}

bool lacks_source_port(int error) { return error == EADDRINUSE || error == EADDRNOTAVAIL; }

}  // namespace

Socket SourcePorts::connect(const std::string& address, int port, const std::string& source) {
  if (Socket socket = reuse(address, port, source, kRestingPorts); socket.fd() >= 0) return socket;
  Socket socket = connect_from(address, port, source, 0);
  if (socket.fd() >= 0 || !lacks_source_port(errno)) return socket;
  return reuse(address, port, source, 0);
}

// Takes the newest port that has rested, so that those left over from a burst return to the kernel.
Socket SourcePorts::reuse(const std::string& address, int port, const std::string& source, size_t resting) {
  for (int i = 0; i < kMaxReuseAttempts && released_.size() > resting; i++) {
    const auto position =
        released_.end() - static_cast<ptrdiff_t>(std::min(released_.size(), kRestingPorts + 1));
    Socket socket = connect_from(address, port, source, *position);
    // Any other failure, such as a missing route, says nothing about the port.
    if (socket.fd() < 0 && !lacks_source_port(errno)) break;
    released_.erase(position);
    if (socket.fd() >= 0) return socket;
  }
  return Socket();
}

}  // namespace kvasir
