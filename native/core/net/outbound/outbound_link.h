// An outbound connection: to a primary, a migration target or a MIGRATE peer. Its owner chooses how input is
// consumed next:
//
//   connecting --> idle <--> line        (release() hands the socket to a client connection)
//                   ^ `----> payload --> idle
//                   `------> buffering
//
// idle: input waits. line: one line is delivered. payload: an RDB goes to a sink until its frame ends.
// buffering: input is kept here, up to a limit, so that the peer need not keep it.
//
// All work happens in turn(); on_ready() only records events. The socket is edge-triggered, so an idle link
// is not reported repeatedly.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/strings/slice.h"
#include "net/poller.h"
#include "net/replication/payload_frame.h"
#include "net/sockets/socket.h"

namespace kvasir {

class OutboundLink;

// The destination of an RDB payload.
class PayloadSink {
 public:
  enum class State : uint8_t { kOpen, kDone, kFailed };

  virtual ~PayloadSink() = default;
  // True while the sink accepts no more bytes. Polled in each turn.
  virtual bool crowded() = 0;
  virtual void take(Slice bytes) = 0;
  // No more bytes will come. `complete`: the whole payload has been delivered.
  virtual void end(bool complete) = 0;
  // kDone once the payload is stored, after end(true).
  virtual State state() = 0;
  // The text of errno, in the state kFailed.
  [[nodiscard]] virtual std::string error() = 0;
};

// Receives a link's events during turn(). The owner may call any method of the link, but must not destroy the
// link.
class LinkOwner {
 public:
  virtual ~LinkOwner() = default;
  virtual void link_connected(OutboundLink& link) = 0;
  virtual void link_line(OutboundLink& link, Slice line) = 0;
  // The sink has stored the whole payload.
  virtual void link_received(OutboundLink& link) = 0;
  // The sink has failed; the connection is still open.
  virtual void link_unwritable(OutboundLink& link, const std::string& error) = 0;
  // The limit of buffer() is reached.
  virtual void link_full(OutboundLink& link) = 0;
  // The peer has closed the connection, or an error has occurred.
  virtual void link_failed(OutboundLink& link, const std::string& error) = 0;
};

class OutboundLink final : public Pollable {
 public:
  // Longer lines end the connection.
  static constexpr size_t kMaxLineBytes = 64 * 1024;

  struct Target {
    std::vector<std::string> addresses;  // numeric; they are tried in this order
    int port = 0;
    std::string source;  // local address to bind; empty: any
    bool mptcp = false;
    int64_t keepalive_s = 0;            // 0: none
    TransportSource* secure = nullptr;  // TLS; nullptr: the connection is plain
  };

  OutboundLink(int id, LinkOwner* owner, Poller* poller) : id_(id), owner_(*owner), poller_(*poller) {}
  ~OutboundLink() override;
  OutboundLink(const OutboundLink&) = delete;
  OutboundLink& operator=(const OutboundLink&) = delete;

  [[nodiscard]] int id() const { return id_; }
  // Starts connecting. Returns an error message, or an empty string.
  std::string open(Target target);
  // The owner receives no further events.
  void close();
  [[nodiscard]] bool closed() const { return phase_ == Phase::kClosed; }
  [[nodiscard]] bool over_tls() const { return socket_.transport() != nullptr; }
  // The target asked for Multipath TCP, but the kernel refused it and the link uses plain TCP.
  [[nodiscard]] bool lacks_mptcp() const { return lacks_mptcp_; }

  // Queues the bytes, and sends as many as the socket takes.
  void write(Slice bytes);
  // Bytes given to write() that the socket has not taken.
  [[nodiscard]] size_t unsent() const { return out_.size(); }
  // Blocks until turn() has work, for at most ms: for a caller that cannot return to the event loop.
  void wait(int ms);
  // Requests one link_line() event.
  void read_line() { phase_ = Phase::kLine; }
  void receive(PayloadFrame frame, std::unique_ptr<PayloadSink> sink);
  void buffer(uint64_t limit);
  // Returns the socket, and moves the unconsumed input to *rest.
  Socket release(std::deque<std::string>* rest);

  // Does one turn's I/O. `now_s` is monotonic. Returns true if work is left.
  bool turn(int64_t now_s);
  // Whether the link waits for its sink. A sink does not signal progress, so the caller must then call turn()
  // again soon.
  [[nodiscard]] bool waits_for_sink() const { return waits_for_sink_; }

  // Bytes read in all, bytes held by buffer(), and bytes read since the last take_received().
  [[nodiscard]] uint64_t received() const { return received_; }
  [[nodiscard]] uint64_t buffered() const { return buffered_; }
  uint64_t take_received() { return std::exchange(unreported_, 0); }
  [[nodiscard]] int64_t last_read_s() const { return last_read_s_; }

  void on_ready(Readiness ready) override;

 private:
  enum class Phase : uint8_t {
    kConnecting,
    kHandshaking,
    kIdle,
    kLine,
    kPayload,
    kDraining,
    kBuffering,
    kClosed
  };

  bool connect_next();
  int connect_to(const std::string& address);
  void finish_connecting();
  void continue_handshake();
  void flush();
  void await_writable();
  bool read(int64_t now_s);
  // Delivers unconsumed input. Returns true if it made progress.
  bool deliver();
  bool deliver_line();
  bool deliver_payload();
  bool buffer_input();
  void poll_sink();
  void fail(const std::string& error);
  void drop_socket();
  bool reading_paused();
  [[nodiscard]] Slice unconsumed() const { return {in_.data() + consumed_, in_.size() - consumed_}; }
  void consume(size_t n);

  const int id_;
  LinkOwner& owner_;
  Poller& poller_;
  Phase phase_ = Phase::kConnecting;
  Target target_;
  size_t next_address_ = 0;
  Socket socket_;
  Poller::Handle handle_ = nullptr;
  // Set by the poller, and cleared when a call would block.
  bool readable_ = false, writable_ = false;
  bool peer_closed_ = false;  // EOF or an error follows the unread input
  bool lacks_mptcp_ = false;
  std::string error_;  // why the connection ended; earlier input is still delivered
  std::string in_;     // input; the first consumed_ bytes are delivered
  size_t consumed_ = 0;
  std::deque<std::string> pieces_;  // buffered input that precedes in_
  uint64_t buffered_ = 0, buffer_limit_ = 0;
  std::string out_;
  PayloadFrame frame_{0, {}};
  std::unique_ptr<PayloadSink> sink_;
  bool waits_for_sink_ = false;
  bool reported_full_ = false;
  uint64_t received_ = 0, unreported_ = 0;
  int64_t last_read_s_ = 0;
};

}  // namespace kvasir
