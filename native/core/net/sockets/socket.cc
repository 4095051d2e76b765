#include "net/sockets/socket.h"

#include <netinet/tcp.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

namespace kvasir {

void set_keepalive(int fd, int64_t interval_s) {
  // Linux rejects larger values, and would keep its default of two hours.
  constexpr int64_t kMaxKeepaliveSeconds = 32767;
  interval_s = std::min(interval_s, kMaxKeepaliveSeconds);
  const int on = interval_s > 0 ? 1 : 0;
  setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
  if (on == 0) return;
  auto set = [fd](int option, int value) { setsockopt(fd, IPPROTO_TCP, option, &value, sizeof value); };
  set(TCP_KEEPIDLE, static_cast<int>(interval_s));
  // Three probes, a third of the interval apart.
  set(TCP_KEEPINTVL, static_cast<int>(interval_s >= 3 ? interval_s / 3 : 1));
  set(TCP_KEEPCNT, 3);
}

void set_nodelay(int fd, bool on) {
  const int value = on ? 1 : 0;
  setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &value, sizeof value);
}

void limit_unsent(int fd, int bytes) { setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof bytes); }

void Socket::close() {
  // Destroyed first, because it may still send a TLS close_notify.
  transport_.reset();
  if (fd_ >= 0) ::close(std::exchange(fd_, -1));
}

ssize_t Socket::send(const iovec* parts, int count) {
  if (transport_ != nullptr) return transport_->send(parts, count);
  if (count == 1) return ::send(fd_, parts[0].iov_base, parts[0].iov_len, MSG_NOSIGNAL);
  msghdr m{};
  m.msg_iov = const_cast<iovec*>(parts);
  m.msg_iovlen = static_cast<size_t>(count);
  return ::sendmsg(fd_, &m, MSG_NOSIGNAL);
}

int Socket::take_error() const {
  int error = 0;
  socklen_t size = sizeof error;
  return getsockopt(fd_, SOL_SOCKET, SO_ERROR, &error, &size) == 0 ? error : errno;
}

std::string Socket::error() const {
  return transport_ != nullptr && errno == EPROTO ? transport_->error() : strerror(errno);
}

}  // namespace kvasir
