// A connection that we open: to a primary, or to whoever speaks in lines first and may send a data set then.
// The control plane tells what to do with what arrives and hears of it:
//
//   connecting --> resting <--> line          (released: a client's connection from then on)
//                     ^ `----> payload ----> resting
//                     `------> buffering
//
// resting: what arrives waits. line: one line is handed over, and nothing behind it is touched. payload: a
// data set goes to a sink until its frame says that it ends. buffering: what arrives is kept here, up to a
// limit, so that the other side need not keep it.
//
// All work is done in turns of the loop, a bounded piece in each; what the socket reports in between is only
// remembered. Sockets are watched edge-triggered, so that one that nobody wants to read at the moment is not
// reported again and again.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/slice.h"
#include "net/payload_frame.h"
#include "net/poller.h"
#include "net/socket.h"

namespace kvasir {

class OutboundLink;

// Where a data set goes.
class PayloadSink {
 public:
  enum class State : uint8_t { kOpen, kDone, kFailed };

  virtual ~PayloadSink() = default;
  // It has enough at the moment; it is asked again in the next turn.
  virtual bool crowded() = 0;
  virtual void take(Slice bytes) = 0;
  // All has been given. done: it is complete; otherwise no more will come.
  virtual void end(bool complete) = 0;
  // kDone: it is where it should be, after end(true).
  virtual State state() = 0;
  // Why it failed: the text of errno.
  [[nodiscard]] virtual std::string error() = 0;
};

// Hears of a link, in turns of the loop. It may do anything to the link but destroy it.
class LinkOwner {
 public:
  virtual ~LinkOwner() = default;
  virtual void link_connected(OutboundLink& link) = 0;
  virtual void link_line(OutboundLink& link, Slice line) = 0;
  // The data set is where it should be.
  virtual void link_received(OutboundLink& link) = 0;
  // The sink cannot take any more; the link itself is whole.
  virtual void link_unwritable(OutboundLink& link, const std::string& error) = 0;
  // buffer() keeps as much as it may.
  virtual void link_full(OutboundLink& link) = 0;
  // It is closed, by the other side or because of an error.
  virtual void link_failed(OutboundLink& link, const std::string& error) = 0;
};

class OutboundLink final : public Pollable {
 public:
  // Longer lines end the connection.
  static constexpr size_t kMostLine = 64 * 1024;

  struct Target {
    std::vector<std::string> addresses;  // numeric; they are tried in this order
    int port = 0;
    std::string source;  // numeric address to come from; empty: any
    bool mptcp = false;
    int64_t keepalive_s = 0;            // 0: none
    TransportSource* secure = nullptr;  // of TLS; nullptr: the connection is plain
  };

  OutboundLink(int id, LinkOwner* owner, Poller* poller) : id_(id), owner_(*owner), poller_(*poller) {}
  ~OutboundLink() override;
  OutboundLink(const OutboundLink&) = delete;
  OutboundLink& operator=(const OutboundLink&) = delete;

  [[nodiscard]] int id() const { return id_; }
  // Begins to connect. Empty, or why it cannot.
  std::string open(Target target);
  // Nothing is heard of it any more.
  void close();
  [[nodiscard]] bool closed() const { return phase_ == Phase::kClosed; }
  [[nodiscard]] bool over_tls() const { return socket_.transport() != nullptr; }
  // The target asked for Multipath TCP, but the kernel refused it and the link uses plain TCP.
  [[nodiscard]] bool lacks_mptcp() const { return lacks_mptcp_; }

  // Queued behind what was written before; leaves when the socket takes it.
  void write(Slice bytes);
  // Bytes given to write() that the socket has not taken.
  [[nodiscard]] size_t unsent() const { return out_.size(); }
  // Blocks until turn() has work, for at most ms: for a caller that cannot return to the event loop.
  void wait(int ms);
  // The next line is wanted.
  void read_line() { phase_ = Phase::kLine; }
  void receive(PayloadFrame frame, std::unique_ptr<PayloadSink> sink);
  void buffer(uint64_t limit);
  // Gives the socket away, and with it the bytes that were read and not used, in pieces.
  Socket release(std::deque<std::string>* rest);

  // The piece of work that belongs to a turn. now_s: monotonic clock. True: the loop should turn again soon.
  bool turn(int64_t now_s);
  // It waits for a sink, which does not tell when it has got on.
  [[nodiscard]] bool waits_for_sink() const { return waits_for_sink_; }

  // Bytes read, those of them that buffer() keeps, and those since the last call.
  [[nodiscard]] uint64_t received() const { return received_; }
  [[nodiscard]] uint64_t buffered() const { return buffered_; }
  uint64_t take_received() { return std::exchange(unreported_, 0); }
  [[nodiscard]] int64_t last_read_s() const { return last_read_s_; }

  void on_ready(bool readable, bool writable, bool ended) override;

 private:
  enum class Phase : uint8_t {
    kConnecting,
    kShaking,
    kResting,
    kLine,
    kPayload,
    kEnding,
    kBuffering,
    kClosed
  };

  bool connect_next();
  int connect_to(const std::string& address);
  void finish_connecting();
  void shake_hands();
  void flush();
  void await_writable();
  bool read(int64_t now_s);
  // Hands on what is here. True: something has become of it.
  bool deliver();
  bool deliver_line();
  bool deliver_payload();
  bool keep_piece();
  void look_after_sink();
  void fail(const std::string& error);
  void drop_socket();
  // Nothing more is to be read at the moment.
  bool has_enough();
  [[nodiscard]] Slice here() const { return {in_.data() + at_, in_.size() - at_}; }
  void used(size_t n);

  const int id_;
  LinkOwner& owner_;
  Poller& poller_;
  Phase phase_ = Phase::kConnecting;
  Target target_;
  size_t next_address_ = 0;
  Socket socket_;
  Poller::Handle handle_ = nullptr;
  // What the socket reported and we have not yet found to be over.
  bool readable_ = false, writable_ = false;
  bool peer_closed_ = false;  // EOF or an error follows the unread input
  bool lacks_mptcp_ = false;
  std::string error_;  // the connection has come to its end; what is here is still good
  std::string in_;     // read; of which at_ bytes are used
  size_t at_ = 0;
  std::deque<std::string> pieces_;  // what was read before in_
  uint64_t buffered_ = 0, buffer_limit_ = 0;
  std::string out_;
  PayloadFrame frame_{0, {}};
  std::unique_ptr<PayloadSink> sink_;
  bool waits_for_sink_ = false;
  bool told_full_ = false;
  uint64_t received_ = 0, unreported_ = 0;
  int64_t last_read_s_ = 0;
};

}  // namespace kvasir
