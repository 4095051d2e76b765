#include "net/connections/dismissals.h"

#include <algorithm>
#include <cerrno>
#include <utility>

namespace kvasir {

namespace {

constexpr uint64_t kPollUs = 10'000;
// For one socket. A fast reader never fills it, and must not hold up the turn.
constexpr size_t kBytesPerPoll = size_t{4} << 20;

bool has_running_command(const Connection& c) {
  return !c.flags.close_after_reply && (c.blocked == Blocked::kTask || c.blocked == Blocked::kSlices);
}

void stop_requests(Connection& c) {
  c.flags.close_after_reply = true;
  // A wait gets no answer. After a demotion, that of WAIT could count replicas which lack the write.
  if (c.waiting()) c.flags.reply_off = true;
}

bool is_send_temporary() { return errno == EAGAIN || errno == EINTR; }

}  // namespace

void Dismissals::dismiss(Connection& c) {
  if (c.closing) return;
  if (c.handshaking || (c.blocked == Blocked::kSlices && c.flags.close_after_reply)) return close(c);
  if (&c != core_.executing() && !has_running_command(c)) stop_requests(c);
  if (!std::exchange(c.dismissed, true)) stopped_.push_back({c.handle, mono_us() + kPatienceUs});
  poller_.wake();
}

bool Dismissals::dismiss_slow_readers() {
  bool has_replies = !deliveries_.empty();
  connections_.for_each([&](Connection& c) {
    if (c.closing || c.in_process || c.handshaking || c.is_replication_link()) return;
    const bool is_behind = c.writing || unsent_bytes(c.socket.fd()) > 0;
    if (is_behind) dismiss(c);
    has_replies |= is_behind || (c.dismissed && !c.out.empty());
  });
  return has_replies;
}

// Whether the client has all the output that it will get, and none of it is held.
bool Dismissals::is_settled(Connection& c) {
  if (has_running_command(c)) return false;
  stop_requests(c);
  io_threads_.recall(c);
  return !held_.in_use() || held_.sendable(c) == c.out.bytes();
}

void Dismissals::close(Connection& c, uint64_t deadline_us) {
  // A running command refers to positions in its output.
  if (c.closing || c.in_process || c.handshaking || &c == core_.executing()) return connections_.close(c);
  io_threads_.recall(c);
  const size_t released = c.flags.output_dropped ? 0 : held_.released(c);
  connections_.close(c);
  Delivery& delivery = deliveries_.emplace_back();
  delivery.socket = std::move(c.socket);
  delivery.left = released;
  delivery.deadline_us = deadline_us;
  delivery.is_tcp = !c.flags.unix_socket;
  if (released == 0) return;
  delivery.out.splice(c.out);
  delivery.out.settle();
}

void Dismissals::run() {
  const uint64_t now_us = mono_us();
  for (const Stopped& stopped : std::exchange(stopped_, {})) {
    Connection* const c = stopped.connection.get();
    if (c == nullptr) continue;
    if (is_settled(*c) || now_us >= stopped.deadline_us) {
      close(*c, stopped.deadline_us);
    } else {
      stopped_.push_back(stopped);
    }
  }
  const bool is_due = now_us >= next_poll_us_;
  if (is_due) next_poll_us_ = now_us + kPollUs;
  deliveries_.remove_if([&](Delivery& delivery) {
    if (!std::exchange(delivery.is_new, false) && !is_due) return false;
    return deliver(delivery) == Progress::kDone || now_us >= delivery.deadline_us;
  });
}

Dismissals::Progress Dismissals::deliver(Delivery& delivery) {
  Socket& socket = delivery.socket;
  // A client may read its replies only once it has sent all its requests.
  if (delivery.is_tcp) socket.discard_input();
  for (size_t sent = 0; delivery.left > 0;) {
    if (sent >= kBytesPerPoll) return Progress::kPending;
    iovec iov[kReplyIovecs];
    const int count = truncate_iovecs(iov, delivery.out.peek(iov, kReplyIovecs), delivery.left);
    const ssize_t n = socket.send(iov, count);
    if (n < 0) return is_send_temporary() ? Progress::kPending : Progress::kDone;
    const auto bytes = static_cast<size_t>(n);
    core_.counters.net_output += bytes;
    delivery.out.consume(bytes);
    delivery.left -= bytes;
    sent += bytes;
  }
  if (socket.unsent() && socket.send(nullptr, 0) < 0)
    return is_send_temporary() ? Progress::kPending : Progress::kDone;
  if (!delivery.is_tcp) return Progress::kDone;
  // Sends the close_notify of TLS.
  socket.wrap(nullptr);
  const int fd = socket.fd();
  // A closed socket answers the client's next request with a reset, and drops the replies that it still has.
  const bool is_awaited = unacknowledged_bytes(fd) > 0 && !is_path_broken(fd);
  // The FIN must precede such a reset. The call fails once the peer has reset the connection.
  return shutdown(fd, SHUT_WR) == 0 && is_awaited ? Progress::kPending : Progress::kDone;
}

}  // namespace kvasir
