// Keeps a free TCP port until a listener opens it. The socket is bound with SO_REUSEADDR and does not listen,
// so a listener that names the port gets it, but the system does not choose it for another socket.
#pragma once

#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

namespace kvasir {

class ReservedPort {
 public:
  ReservedPort() = default;
  ~ReservedPort() { release(); }
  ReservedPort(const ReservedPort&) = delete;
  ReservedPort& operator=(const ReservedPort&) = delete;

  // Returns a port that is free at every address, or a negated errno.
  int take() {
    sockaddr_in6 both{};
    both.sin6_family = AF_INET6;
    if (bind_any(reinterpret_cast<sockaddr*>(&both), sizeof both, AF_INET6)) return ntohs(both.sin6_port);
    sockaddr_in ipv4{};
    ipv4.sin_family = AF_INET;
    return bind_any(reinterpret_cast<sockaddr*>(&ipv4), sizeof ipv4, AF_INET) ? ntohs(ipv4.sin_port) : -errno;
  }
  void release() {
    if (fd_ >= 0) ::close(std::exchange(fd_, -1));
  }

 private:
  bool bind_any(sockaddr* address, socklen_t size, int family) {
    release();
    fd_ = ::socket(family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    const int on = 1, off = 0;
    return fd_ >= 0 && setsockopt(fd_, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
           (family == AF_INET || setsockopt(fd_, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off) == 0) &&
           ::bind(fd_, address, size) == 0 && getsockname(fd_, address, &size) == 0;
  }

  int fd_ = -1;
};

}  // namespace kvasir
