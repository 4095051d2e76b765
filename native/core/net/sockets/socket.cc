#include "net/sockets/socket.h"

#include <linux/sockios.h>
#include <netdb.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>
#include <cstring>

namespace kvasir {

namespace {

using Addresses = std::unique_ptr<addrinfo, void (*)(addrinfo*)>;

Addresses find_address(const std::string& address, int port, int family, int flags) {
  addrinfo hints{};
  hints.ai_family = family;
  hints.ai_socktype = SOCK_STREAM;
  hints.ai_flags = flags | AI_NUMERICSERV;
  addrinfo* found = nullptr;
  const char* const host = address.empty() && (flags & AI_PASSIVE) != 0 ? nullptr : address.c_str();
  if (getaddrinfo(host, std::to_string(port).c_str(), &hints, &found) != 0) found = nullptr;
  return {found, freeaddrinfo};
}

}  // namespace

int start_connecting(const std::string& address, int port, const std::string& source, bool* mptcp,
                     std::optional<int> reusable_port) {
  const Addresses to = find_address(address, port, AF_UNSPEC, AI_NUMERICHOST);
  if (to == nullptr) {
    errno = EINVAL;
    return -1;
  }
  constexpr int kType = SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC;
  int fd = *mptcp ? socket(to->ai_family, kType, IPPROTO_MPTCP) : -1;
  *mptcp = fd >= 0;
  if (fd < 0) fd = socket(to->ai_family, kType, IPPROTO_TCP);
  if (fd < 0) return -1;
  const int on = 1;
  if (reusable_port) setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  const int source_port = reusable_port.value_or(0);
  bool bound = true;
  if (!source.empty() || source_port != 0) {
    // Resolving the source name blocks, as it does for `bind`. The name is this machine's, so it is usually
    // in /etc/hosts.
    const Addresses from = find_address(source, source_port, to->ai_family, AI_PASSIVE);
    if (from == nullptr) errno = EINVAL;
    bound = from != nullptr && bind(fd, from->ai_addr, from->ai_addrlen) == 0;
  }
  if (bound && (connect(fd, to->ai_addr, to->ai_addrlen) == 0 || errno == EINPROGRESS)) return fd;
  const int error = errno;
  ::close(fd);
  errno = error;
  return -1;
}

bool concerns_one_connection(int error) {
  switch (error) {
    case ECONNABORTED:
    case ECONNRESET:
    case EHOSTDOWN:
    case EHOSTUNREACH:
    case ENETDOWN:
    case ENETUNREACH:
    case ENONET:
    case ENOPROTOOPT:
    case EOPNOTSUPP:
    case EPERM:
    case EPROTO:
    case ETIMEDOUT:
      return true;
    default:
      return false;
  }
}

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

void limit_unacknowledged(int fd, int64_t ms) {
  const auto value = static_cast<int>(std::min<int64_t>(ms, INT_MAX));
  setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &value, sizeof value);
}

void reset_if_unsent(int fd) {
  if (unsent_bytes(fd) == 0) return;
  const linger at_once{.l_onoff = 1, .l_linger = 0};
  setsockopt(fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof at_once);
}

bool is_path_broken(int fd) {
  tcp_info info{};
  socklen_t size = sizeof info;
  if (getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return false;
  return info.tcpi_retransmits > 1 || info.tcpi_probes > 1;
}

size_t unread_bytes(int fd) {
  int bytes = 0;
  return ioctl(fd, FIONREAD, &bytes) == 0 ? static_cast<size_t>(bytes) : 0;
}

size_t unsent_bytes(int fd) {
  int bytes = 0;
  return ioctl(fd, SIOCOUTQNSD, &bytes) == 0 ? static_cast<size_t>(bytes) : 0;
}

size_t unacknowledged_bytes(int fd) {
  int bytes = 0;
  return ioctl(fd, SIOCOUTQ, &bytes) == 0 ? static_cast<size_t>(bytes) : 0;
}

bool has_hung_up(int fd) {
  pollfd state{.fd = fd, .events = POLLRDHUP, .revents = 0};
  return poll(&state, 1, 0) > 0;
}

int truncate_iovecs(iovec* iov, int count, size_t bytes) {
  int kept = 0;
  for (; kept < count && bytes > 0; kept++) {
    iov[kept].iov_len = std::min(iov[kept].iov_len, bytes);
    bytes -= iov[kept].iov_len;
  }
  return kept;
}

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

void Socket::discard_input() const {
  // With MSG_TRUNC, TCP copies nothing.
  recv(fd_, nullptr, INT_MAX, MSG_TRUNC | MSG_DONTWAIT);
}

int Socket::take_error() const {
  int error = 0;
  socklen_t size = sizeof error;
  return getsockopt(fd_, SOL_SOCKET, SO_ERROR, &error, &size) == 0 ? error : errno;
}

std::string Socket::error() const {
  return transport_ != nullptr && errno == EPROTO ? transport_->error() : strerror(errno);
}

void send_refusal(Socket& socket, std::string_view bytes) {
  const iovec part{const_cast<char*>(bytes.data()), bytes.size()};
  static_cast<void>(socket.send(&part, 1));
}

}  // namespace kvasir
