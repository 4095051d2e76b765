// A connected socket, plain or wrapped in a TLS transport, and the options shared by inbound and outbound
// sockets.
#pragma once

#include <netinet/in.h>
#include <sys/socket.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "net/sockets/transport.h"

// Older system headers lack this constant.
#ifndef IPPROTO_MPTCP
#define IPPROTO_MPTCP 262
#endif

namespace kvasir {

// Begins a non-blocking connection to a numeric address, from `source` unless that is empty. Clears *mptcp if
// it uses plain TCP. Returns the socket, or -1 with errno set.
// With `reusable_port`, the socket has SO_REUSEADDR and that source port; 0 leaves the choice to the kernel.
int start_connecting(const std::string& address, int port, const std::string& source, bool* mptcp,
                     std::optional<int> reusable_port = std::nullopt);
// Whether accept() failed only for the connection that it took, so that the next call may succeed. Linux
// passes on a new connection's pending network errors, and a firewall's refusal as EPERM.
bool concerns_one_connection(int error);

// A dead peer is noticed after about twice the interval; 0 turns the probes off.
void set_keepalive(int fd, int64_t interval_s);
// Sets TCP_NODELAY.
void set_nodelay(int fd, bool on = true);
// Limits what the kernel queues without sending it. Bytes in flight do not count, so a long path stays full.
void limit_unsent(int fd, int bytes);
// The connection fails once its SYN or its data have waited so long for the peer to take them; 0: the
// default.
void limit_unacknowledged(int fd, int64_t ms);
// If the kernel still has unsent output, close() will reset the connection instead of queueing a FIN behind
// it.
void reset_if_unsent(int fd);
// Whether the kernel has repeated a segment or a window probe twice without an answer. The host of a process
// that has only stopped reading still answers.
bool is_path_broken(int fd);
// What the kernel has received, and the process has not read.
size_t unread_bytes(int fd);
// What the process has written, and the kernel has not sent.
size_t unsent_bytes(int fd);
// What the process has written, and the peer's host has not acknowledged.
size_t unacknowledged_bytes(int fd);
// Whether the peer has closed its connection, or the sending half of it.
bool has_hung_up(int fd);

// Shortens the ranges to at most `bytes`, and returns their new number.
int truncate_iovecs(iovec* iov, int count, size_t bytes);

// Owns the descriptor and the transport. On a plain socket, each call adds one branch to the system call.
class Socket {
 public:
  explicit Socket(int descriptor = -1) : fd_(descriptor) {}
  Socket(Socket&& other) noexcept
      : fd_(std::exchange(other.fd_, -1)), transport_(std::move(other.transport_)) {}
  Socket& operator=(Socket&& other) noexcept {
    close();
    fd_ = std::exchange(other.fd_, -1);
    transport_ = std::move(other.transport_);
    return *this;
  }
  ~Socket() { close(); }
  void close();

  [[nodiscard]] int fd() const { return fd_; }
  // nullptr for a plain socket.
  [[nodiscard]] Transport* transport() const { return transport_.get(); }
  // Installs the transport and returns the previous one.
  std::unique_ptr<Transport> wrap(std::unique_ptr<Transport> transport) {
    return std::exchange(transport_, std::move(transport));
  }

  // As recv(), readv() and sendmsg().
  ssize_t receive(char* p, size_t n) {
    if (transport_ == nullptr) [[likely]]
      return ::recv(fd_, p, n, 0);
    const iovec part{p, n};
    return transport_->receive(&part, 1);
  }
  ssize_t receive(const iovec* parts, int count) {
    if (transport_ == nullptr) [[likely]]
      return ::readv(fd_, parts, count);
    return transport_->receive(parts, count);
  }
  ssize_t send(const iovec* parts, int count);

  // See Transport.
  [[nodiscard]] bool ended() const { return transport_ != nullptr && transport_->ended(); }
  [[nodiscard]] bool unsent() const { return transport_ != nullptr && transport_->unsent(); }

  // Drops what the kernel has received. Closing a socket with unread input sends a reset, which discards the
  // bytes that it has yet to send.
  void discard_input() const;
  // Returns and clears the pending error, such as that of a reset after EOF; 0: none.
  [[nodiscard]] int take_error() const;
  // Describes the failure of the call that has just set errno.
  [[nodiscard]] std::string error() const;

 private:
  int fd_;
  std::unique_ptr<Transport> transport_;
};

// Sends the last bytes of a connection, as far as its socket takes them at once.
void send_refusal(Socket& socket, std::string_view bytes);

}  // namespace kvasir
