// Socket addresses as text, in Valkey's format.
#pragma once

#include <string>

struct sockaddr_storage;

namespace kvasir {

struct SocketAddress {
  std::string ip;  // "" for a Unix socket
  int port = 0;
  std::string path;  // of a Unix socket
  // "ip:port", "[ip6]:port", "path:0"
  [[nodiscard]] std::string text() const;
  [[nodiscard]] bool loopback() const;
};

SocketAddress peer_of(int fd);
SocketAddress local_of(int fd);

// As SocketAddress::loopback().
bool is_loopback(const sockaddr_storage& address);

}  // namespace kvasir
