#include "net/outbound/outbound_link.h"

#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "base/check.h"
#include "keyspace/lazyfree.h"
#include "net/sockets/socket.h"

namespace kvasir {

namespace {

constexpr size_t kReadBytes = 128 * 1024;
// A smaller read size for lines, because they are short and the buffer is zeroed before each read.
constexpr size_t kLineReadBytes = 4096;
// A link may read this much in a turn. During a payload or buffering, it may read all that was waiting in its
// socket.
constexpr size_t kMinBytesPerTurn = 1 << 20;

// The error text for EOF.
const char kConnectionLost[] = "connection lost";

}  // namespace

OutboundLink::~OutboundLink() {
  drop_socket();
  lazyfree_pieces(std::move(pieces_));
}

// ------------------------------------------------------------------ connecting

std::string OutboundLink::open(Target target) {
  target_ = std::move(target);
  errno = EADDRNOTAVAIL;
  if (connect_next()) return {};
  phase_ = Phase::kClosed;
  return strerror(errno);
}

bool OutboundLink::connect_next() {
  while (next_address_ < target_.addresses.size()) {
    socket_ = Socket(connect_to(target_.addresses[next_address_++]));
    if (socket_.fd() < 0) continue;
    handle_ = poller_.add(socket_.fd(), this, true);
    if (handle_ == nullptr) {
      drop_socket();
      continue;
    }
    poller_.watch(handle_, true, true);
    return true;
  }
  return false;
}

// Returns the socket, or -1 with errno set.
int OutboundLink::connect_to(const std::string& address) {
  bool mptcp = target_.mptcp;
  const int fd = start_connecting(address, target_.port, target_.source, &mptcp);
  lacks_mptcp_ = target_.mptcp && !mptcp;
  return fd;
}

void OutboundLink::finish_connecting() {
  int error = 0;
  socklen_t size = sizeof error;
  if (getsockopt(socket_.fd(), SOL_SOCKET, SO_ERROR, &error, &size) != 0) error = errno;
  if (error != 0) {
    drop_socket();
    errno = error;
    if (!connect_next()) fail(strerror(errno));
    return;
  }
  set_nodelay(socket_.fd());
  if (target_.keepalive_s > 0) set_keepalive(socket_.fd(), target_.keepalive_s);
  if (target_.secure != nullptr) {
    std::unique_ptr<Transport> transport = target_.secure->connect(socket_.fd());
    if (transport == nullptr) return fail("TLS is not configured");
    socket_.wrap(std::move(transport));
    phase_ = Phase::kHandshaking;
    return continue_handshake();
  }
  phase_ = Phase::kIdle;
  owner_.link_connected(*this);
}

void OutboundLink::continue_handshake() {
  readable_ = peer_closed_;
  const Transport::Handshake step = socket_.transport()->shake_hands();
  if (step == Transport::Handshake::kFailed) return fail(socket_.error());
  if (socket_.unsent()) await_writable();
  if (step == Transport::Handshake::kGoesOn) return;
  // Application data may have arrived with the last handshake message.
  readable_ = true;
  phase_ = Phase::kIdle;
  owner_.link_connected(*this);
}

// ------------------------------------------------------------------ the socket

void OutboundLink::on_ready(Readiness ready) {
  peer_closed_ |= ready.ended;
  readable_ |= ready.readable || ready.ended;
  writable_ |= ready.writable;
}

void OutboundLink::wait(int ms) {
  pollfd ready{socket_.fd(), POLLIN, 0};
  if (phase_ == Phase::kConnecting || !out_.empty() || socket_.unsent()) ready.events |= POLLOUT;
  if (::poll(&ready, 1, ms) > 0)
    on_ready({.readable = (ready.revents & ~POLLOUT) != 0, .writable = (ready.revents & POLLOUT) != 0});
}

void OutboundLink::drop_socket() {
  if (handle_ != nullptr) poller_.remove(std::exchange(handle_, nullptr));
  socket_.close();
  readable_ = writable_ = peer_closed_ = false;
}

void OutboundLink::close() {
  drop_socket();
  // Destroying a sink before end() abandons its payload.
  sink_.reset();
  phase_ = Phase::kClosed;
}

void OutboundLink::fail(const std::string& error) {
  const bool receiving = phase_ == Phase::kPayload;
  drop_socket();
  if (receiving) sink_->end(false);
  phase_ = Phase::kClosed;
  owner_.link_failed(*this, error);
}

Socket OutboundLink::release(std::deque<std::string>* rest) {
  buffer_input();
  *rest = std::move(pieces_);
  if (handle_ != nullptr) poller_.remove(std::exchange(handle_, nullptr));
  phase_ = Phase::kClosed;
  return std::move(socket_);
}

void OutboundLink::write(Slice bytes) {
  if (socket_.fd() < 0) return;
  out_.append(bytes.data, bytes.size);
  writable_ = true;
  if (phase_ != Phase::kConnecting && phase_ != Phase::kHandshaking) flush();
}

// Ignores errors: the next read reports them, after the input that preceded them.
void OutboundLink::flush() {
  // During the TLS handshake, only handshake records are sent.
  const bool established = phase_ != Phase::kHandshaking;
  while ((established && !out_.empty()) || socket_.unsent()) {
    const iovec part{out_.data(), out_.size()};
    const ssize_t n = socket_.send(&part, established && !out_.empty() ? 1 : 0);
    if (n < 0) {
      if (errno == EINTR) continue;
      writable_ = false;
      if (errno == EAGAIN) await_writable();
      return;
    }
    out_.erase(0, static_cast<size_t>(n));
  }
}

// Rearms the edge-triggered write event.
void OutboundLink::await_writable() { poller_.watch(handle_, true, true); }

bool OutboundLink::read(int64_t now_s) {
  if (consumed_ == in_.size()) {
    in_.clear();
    consumed_ = 0;
  }
  const size_t had = in_.size();
  size_t most = phase_ == Phase::kLine ? kLineReadBytes : kReadBytes;
  if (phase_ == Phase::kBuffering) most = std::min<uint64_t>(most, buffer_limit_ - buffered_ + 1);
  in_.resize(had + most);
  const ssize_t n = socket_.receive(in_.data() + had, most);
  in_.resize(had + static_cast<size_t>(n > 0 ? n : 0));
  if (n > 0) {
    received_ += static_cast<uint64_t>(n);
    unreported_ += static_cast<uint64_t>(n);
    last_read_s_ = now_s;
    return true;
  }
  // TLS reports EAGAIN for an incomplete record even if EOF follows. The poller does not repeat that EOF, so
  // the caller must read again.
  if (n < 0 && (errno == EINTR || (errno == EAGAIN && peer_closed_))) return true;
  readable_ = false;
  if (n == 0) {
    error_ = kConnectionLost;
  } else if (errno != EAGAIN) {
    error_ = socket_.error();
  }
  return false;
}

// ------------------------------------------------------------------ a turn

bool OutboundLink::turn(int64_t now_s) {
  if (phase_ == Phase::kConnecting) {
    if (readable_ || writable_) finish_connecting();
    if (phase_ == Phase::kConnecting || closed()) return false;
  } else if (phase_ == Phase::kHandshaking && readable_) {
    continue_handshake();
    if (closed()) return false;
  }
  if (writable_ && (!out_.empty() || socket_.unsent())) flush();
  if (phase_ == Phase::kHandshaking) return readable_;
  // Time spent waiting for our own sink does not count toward the peer's timeout.
  if (waits_for_sink_) last_read_s_ = now_s;
  const bool bulk = readable_ && (phase_ == Phase::kPayload || phase_ == Phase::kBuffering);
  const uint64_t limit = received_ + std::max(kMinBytesPerTurn, bulk ? unread_bytes(socket_.fd()) : 0);
  waits_for_sink_ = false;
  while (!closed()) {
    if (deliver()) continue;
    if (closed() || reading_paused()) return false;
    if (!error_.empty()) {
      fail(error_);
      return false;
    }
    if (!readable_) return false;
    if (received_ >= limit) return true;
    read(now_s);
  }
  return false;
}

bool OutboundLink::reading_paused() {
  if (waits_for_sink_ || phase_ == Phase::kIdle) return true;
  if (phase_ != Phase::kBuffering || buffered_ <= buffer_limit_) return false;
  if (!std::exchange(reported_full_, true)) owner_.link_full(*this);
  return true;
}

bool OutboundLink::deliver() {
  switch (phase_) {
    case Phase::kLine:
      return deliver_line();
    case Phase::kPayload:
      return deliver_payload();
    case Phase::kDraining:
      poll_sink();
      return phase_ != Phase::kDraining;
    case Phase::kBuffering:
      return buffer_input();
    case Phase::kConnecting:
    case Phase::kHandshaking:
    case Phase::kIdle:
    case Phase::kClosed:
      break;
  }
  return false;
}

void OutboundLink::consume(size_t n) {
  DCHECK(n <= in_.size() - consumed_);
  consumed_ += n;
  // The remainder is short, so moving it is cheap.
  if (consumed_ == in_.size() || consumed_ >= kReadBytes) {
    in_.erase(0, consumed_);
    consumed_ = 0;
  }
}

bool OutboundLink::deliver_line() {
  const Slice bytes = unconsumed();
  const void* const found = bytes.empty() ? nullptr : memchr(bytes.data, '\n', bytes.size);
  if (found == nullptr) {
    if (bytes.size > kMaxLineBytes) fail("reply line too long");
    return false;
  }
  const auto size = static_cast<size_t>(static_cast<const char*>(found) - bytes.data);
  std::string line(bytes.data, size);
  if (!line.empty() && line.back() == '\r') line.pop_back();
  consume(size + 1);
  phase_ = Phase::kIdle;
  owner_.link_line(*this, line);
  return true;
}

void OutboundLink::receive(PayloadFrame frame, std::unique_ptr<PayloadSink> sink) {
  frame_ = std::move(frame);
  sink_ = std::move(sink);
  phase_ = Phase::kPayload;
}

bool OutboundLink::deliver_payload() {
  if (sink_->state() == PayloadSink::State::kFailed) {
    poll_sink();
    return true;
  }
  if (sink_->crowded()) {
    waits_for_sink_ = true;
    return false;
  }
  const PayloadFrame::Part part = frame_.next(unconsumed());
  if (part.payload > 0) sink_->take({unconsumed().data, part.payload});
  consume(part.payload + part.skipped);
  if (part.ended) {
    phase_ = Phase::kDraining;
    sink_->end(true);
  }
  return part.ended || part.payload > 0;
}

void OutboundLink::buffer(uint64_t limit) {
  buffer_limit_ = limit;
  phase_ = Phase::kBuffering;
}

bool OutboundLink::buffer_input() {
  const Slice bytes = unconsumed();
  if (bytes.empty()) return false;
  pieces_.push_back(bytes.str());
  buffered_ += bytes.size;
  consume(bytes.size);
  return true;
}

// Reports the sink's result once it has one.
void OutboundLink::poll_sink() {
  const PayloadSink::State state = sink_->state();
  if (state == PayloadSink::State::kOpen) {
    waits_for_sink_ = true;
    return;
  }
  const std::string error = state == PayloadSink::State::kFailed ? sink_->error() : std::string();
  sink_.reset();
  phase_ = Phase::kIdle;
  state == PayloadSink::State::kDone ? owner_.link_received(*this) : owner_.link_unwritable(*this, error);
}

}  // namespace kvasir
