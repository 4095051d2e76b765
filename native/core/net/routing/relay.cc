#include "net/routing/relay.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/check.h"
#include "base/system/clock.h"
#include "net/routing/relay_header.h"
#include "net/sockets/address.h"

namespace kvasir {

namespace {

constexpr int kRelayReadsPerStep = 4;
// For one address. It allows for one lost SYN.
constexpr int64_t kMaxConnectMs = 2500;
// Without a limit, the kernel would queue megabytes here for each client that reads slowly.
constexpr int kRelayUnsentBytes = 128 * 1024;

bool is_temporary_error(int error) { return error == EAGAIN || error == EINTR; }

}  // namespace

bool Relay::Side::open(Socket opened) {
  release();
  socket = std::move(opened);
  limit_unsent(socket.fd(), kRelayUnsentBytes);
  handle_ = relay_.poller_.add(socket.fd(), this, true);
  return handle_ != nullptr;
}

Socket Relay::Side::release() {
  if (handle_ != nullptr) relay_.poller_.remove(std::exchange(handle_, nullptr));
  readable = writable = hung_up = watches_writes_ = false;
  return std::move(socket);
}

void Relay::Side::on_ready(Readiness ready) {
  // A connection can have waited in the accept queue through a stall that no relay has noticed.
  if (ready.ended && this == &relay_.client_ && !relay_.has_read_client_) relay_.abandon_if_given_up(0);
  // A blocking pop must not take an element for a client that has gone.
  if (ready.ended && this == &relay_.client_ && relay_.has_stopped_requests_) relay_.half_close();
  if (ready.ended && this == &relay_.server_ && relay_.has_connected() && relay_.destination_.timeout_s > 0)
    limit_unacknowledged(relay_.client_.socket.fd(), relay_.destination_.timeout_s * 1000);
  readable |= ready.readable;
  // After a reset, the next send reports the error.
  writable |= ready.writable || ready.ended;
  hung_up |= ready.ended;
  if (relay_.has_work()) relay_.enqueue();
}

// The watch stays, because the kernel reports room only after a send has found none.
void Relay::Side::await_writable() {
  writable = false;
  if (!std::exchange(watches_writes_, true)) relay_.poller_.watch(handle_, true, true);
}

Relay::Relay(Poller* poller, std::deque<Relay*>* ready, SourcePorts* ports, UnreadClient client,
             RelayDestination destination)
    : poller_(*poller),
      ready_(*ready),
      ports_(*ports),
      destination_(std::move(destination)),
      port_(client.port),
      is_client_loopback_(client.loopback),
      deadline_us_(client.deadline_us) {
  if (!client_.open(std::move(client.socket))) destination_.routes.clear();
  // connect() takes milliseconds when few source ports are free, so it must count towards the relays' time.
  enqueue();
}

Relay::~Relay() {
  if (source_port_ != 0) ports_.release(source_port_);
}

UnreadClient Relay::take_client() {
  CHECK(!has_connected());
  return {client_.release(), port_, is_client_loopback_, deadline_us_};
}

void Relay::abandon_if_given_up(uint64_t stall_ms) {
  const Socket& socket = client_.socket;
  if (phase_ > Phase::kBothWays || !has_hung_up(socket.fd()) || unread_bytes(socket.fd()) == 0) return;
  // A client that keeps sending until it gives up has no pause before its FIN. It may have waited since the
  // stall began.
  const bool may_have_waited =
      has_read_client_ && stall_ms >= uint64_t{ms_since_close(socket)} + kMinClientTimeoutMs;
  if (!may_have_waited && !has_timed_out(socket)) return;
  is_abandoned_ = true;
  enqueue();
}

void Relay::stop_requests() {
  CHECK(has_connected());
  has_stopped_requests_ = true;
  if (phase_ == Phase::kBothWays && !has_hung_up(client_.socket.fd())) phase_ = Phase::kRepliesOnly;
}

// A relay that still passes on requests does this when it finds their end.
void Relay::half_close() {
  if (phase_ == Phase::kRepliesOnly) shutdown(server_.socket.fd(), SHUT_WR);
}

Relay::Progress Relay::poll_progress() {
  // A client may read its replies only once it has sent all its requests.
  if (phase_ != Phase::kBothWays) client_.socket.discard_input();
  const bool is_delivered = client_.unsent.empty() && unacknowledged_bytes(client_.socket.fd()) == 0;
  if (phase_ == Phase::kDelivering)
    return is_delivered || has_hung_up(client_.socket.fd()) ? Progress::kDone : Progress::kReplying;
  const bool has_moved = std::exchange(has_moved_replies_, false);
  if (has_moved || !is_delivered || unread_bytes(server_.socket.fd()) > 0) return Progress::kReplying;
  return port_.is_database_port() && is_path_broken(server_.socket.fd()) ? Progress::kDone
                                                                         : Progress::kSilent;
}

void Relay::enqueue() {
  if (!std::exchange(queued_, true)) ready_.push_back(this);
}

bool Relay::connect_next() {
  while (next_route_ < destination_.routes.size()) {
    const RelayRoute& route = destination_.routes[next_route_++];
    Socket socket = ports_.connect(route.address, destination_.port, route.source);
    const int fd = socket.fd();
    if (fd < 0) {
      const bool lacks_port = errno == EADDRINUSE || (errno == EADDRNOTAVAIL && route.source.empty());
      shortage_ = lacks_port ? Shortage::kSourcePort : Shortage::kNone;
      continue;
    }
    shortage_ = fd >= destination_.first_spare_descriptor ? Shortage::kDescriptor : Shortage::kNone;
    if (shortage_ != Shortage::kNone || !server_.open(std::move(socket))) continue;
    const auto left_ms = static_cast<int64_t>(deadline_us_ / 1000) - mono_ms();
    limit_unacknowledged(fd, std::clamp<int64_t>(left_ms, 1, kMaxConnectMs));
    server_.await_writable();
    phase_ = Phase::kConnecting;
    return true;
  }
  return false;
}

bool Relay::finish_connecting() {
  const int fd = server_.socket.fd();
  if (server_.socket.take_error() != 0) return connect_next();
  // Servers trust loopback connections, so only a client that is local itself may be given one.
  const SocketAddress source = local_of(fd);
  if (!is_client_loopback_ && source.loopback()) return connect_next();
  source_port_ = source.port;
  limit_unacknowledged(fd, 0);
  set_nodelay(fd);
  set_keepalive(fd, destination_.keepalive_s);
  destination_.routes = std::vector<RelayRoute>();
  phase_ = port_.is_database_port() ? Phase::kAwaitingAcceptance : Phase::kBothWays;
  if (has_connected()) return true;
  std::string header = RelayHeader::encode(port_.database);
  const iovec bytes{header.data(), header.size()};
  // A server that has refused the connection may have sent its reason, so a failure is left to the next read.
  static_cast<void>(server_.socket.send(&bytes, 1));
  return true;
}

bool Relay::read_acceptance() {
  char answer = 0;
  const ssize_t n = recv(server_.socket.fd(), &answer, 1, MSG_PEEK);
  if (n < 0 && is_temporary_error(errno)) {
    server_.readable = errno == EINTR;
    return true;
  }
  if (n <= 0) return false;
  if (answer == RelayHeader::kAccepted) {
    phase_ = Phase::kBothWays;
    return server_.socket.receive(&answer, 1) == 1;
  }
  // The client gets the server's error, and the server none of the client's bytes.
  phase_ = Phase::kRepliesOnly;
  half_close();
  return true;
}

bool Relay::can_move(const Side& from, const Side& to) {
  return to.unsent.empty() ? from.readable : to.writable;
}

// Sends what `to` has left over, or else one read of `from`. So EOF is found only after all bytes were sent.
Relay::Moved Relay::move(Side& from, Side& to, std::span<char> buffer) {
  iovec bytes{to.unsent.data(), to.unsent.size()};
  if (to.unsent.empty()) {
    const ssize_t n = from.socket.receive(buffer.data(), buffer.size());
    if (n == 0) return Moved::kEof;
    if (n < 0 && !is_temporary_error(errno)) return Moved::kReadFailed;
    from.readable = n < 0 ? errno == EINTR : std::cmp_equal(n, buffer.size()) || from.hung_up;
    if (n < 0) return Moved::kSome;
    bytes = {buffer.data(), static_cast<size_t>(n)};
  }
  const ssize_t sent = to.socket.send(&bytes, 1);
  if (sent < 0 && !is_temporary_error(errno)) return Moved::kWriteFailed;
  const size_t taken = sent < 0 ? 0 : static_cast<size_t>(sent);
  if (taken < bytes.iov_len) {
    to.unsent = std::string(static_cast<const char*>(bytes.iov_base) + taken, bytes.iov_len - taken);
    to.await_writable();
  } else if (!to.unsent.empty()) {
    std::string().swap(to.unsent);
  }
  DCHECK(to.unsent.size() <= kReadBytes);
  return Moved::kSome;
}

bool Relay::move_requests(std::span<char> buffer) {
  has_read_client_ = true;
  switch (move(client_, server_, buffer)) {
    case Moved::kSome:
      return true;
    case Moved::kReadFailed:
      return false;
    case Moved::kEof:
      shutdown(server_.socket.fd(), SHUT_WR);
      break;
    case Moved::kWriteFailed:
      // The server may have sent an error before it closed, which the client must still get.
      server_.readable = server_.hung_up = true;
      break;
  }
  phase_ = Phase::kRepliesOnly;
  return true;
}

bool Relay::move_replies(std::span<char> buffer) {
  has_moved_replies_ = true;
  const Moved moved = move(server_, client_, buffer);
  if (moved == Moved::kSome) return true;
  client_.socket.discard_input();
  if (!has_stopped_requests_ || moved == Moved::kWriteFailed) return false;
  // A closed socket answers the client's next request with a reset, and drops the replies that it still has.
  shutdown(client_.socket.fd(), SHUT_WR);
  phase_ = Phase::kDelivering;
  return true;
}

bool Relay::has_work() const {
  if (phase_ == Phase::kNew || is_abandoned_) return true;
  if (phase_ == Phase::kConnecting) return server_.writable;
  if (phase_ == Phase::kAwaitingAcceptance) return server_.readable;
  if (phase_ == Phase::kDelivering) return false;
  return can_move(server_, client_) || (phase_ == Phase::kBothWays && can_move(client_, server_));
}

bool Relay::step(std::span<char, kReadBytes> buffer) {
  CHECK(queued_);
  queued_ = false;
  if (is_abandoned_ || (phase_ == Phase::kNew && !connect_next())) return false;
  for (int i = 0; i < kRelayReadsPerStep && has_work(); i++) {
    if (!has_connected()) {
      if (!(phase_ == Phase::kConnecting ? finish_connecting() : read_acceptance())) return false;
      continue;
    }
    if (phase_ == Phase::kBothWays && can_move(client_, server_) && !move_requests(buffer)) return false;
    if (can_move(server_, client_) && !move_replies(buffer)) return false;
  }
  if (has_work()) enqueue();
  return true;
}

}  // namespace kvasir
