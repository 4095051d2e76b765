#include "net/outbound/outbound_link.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <functional>
#include <utility>
#include <vector>

#include "check.h"

using namespace kvasir;

namespace {

// What epoll does, for one socket: reports what there is once after every change.
class OnePoller final : public Poller {
 public:
  Handle add(int fd, Pollable* target, bool) override {
    fd_ = fd;
    target_ = target;
    return this;
  }
  void watch(Handle, bool, bool write) override { write_ = write; }
  void remove(Handle) override { target_ = nullptr; }
  void ignore(Handle) override {}
  void poll() override {}
  void wake() override {}
  void wake_after(uint64_t) override {}

  void report() {
    if (target_ == nullptr) return;
    pollfd p{fd_, static_cast<short>(POLLIN | (write_ ? POLLOUT : 0)), 0};
    if (::poll(&p, 1, 20) <= 0) return;
    target_->on_ready({.readable = (p.revents & ~POLLOUT) != 0,
                       .writable = (p.revents & POLLOUT) != 0,
                       .ended = (p.revents & POLLHUP) != 0});
    write_ = false;
  }

 private:
  int fd_ = -1;
  Pollable* target_ = nullptr;
  bool write_ = false;
};

class StringSink final : public PayloadSink {
 public:
  struct Seen {
    std::string bytes;
    bool crowded = false, ended = false, complete = false, fails = false;
  };
  explicit StringSink(Seen* seen) : seen_(*seen) {}
  bool crowded() override { return seen_.crowded; }
  void take(Slice bytes) override { seen_.bytes.append(bytes.data, bytes.size); }
  void end(bool complete) override {
    seen_.ended = true;
    seen_.complete = complete;
  }
  State state() override {
    if (seen_.fails) return State::kFailed;
    return seen_.complete ? State::kDone : State::kOpen;
  }
  std::string error() override { return "full"; }

 private:
  Seen& seen_;
};

// "hello" each way for a handshake; then every byte is changed. It sends one byte at a time, and what it was
// given beyond that waits.
class Disguise final : public Transport {
 public:
  explicit Disguise(int fd) : fd_(fd) {}

  Handshake shake_hands() override {
    if (!greeted_) ::send(fd_, "hello", 5, 0);
    greeted_ = true;
    char answer[5];
    const ssize_t n = recv(fd_, answer, sizeof answer, MSG_DONTWAIT);
    if (n < 0) return Handshake::kGoesOn;
    if (n == 5 && memcmp(answer, "hello", 5) == 0) return Handshake::kDone;
    errno = EPROTO;
    return Handshake::kFailed;
  }
  ssize_t receive(const iovec* parts, int) override {
    auto* const p = static_cast<char*>(parts[0].iov_base);
    const ssize_t n = recv(fd_, p, parts[0].iov_len, 0);
    for (ssize_t i = 0; i < n; i++) p[i] ^= 1;
    return n;
  }
  [[nodiscard]] bool ended() const override { return false; }
  ssize_t send(const iovec* parts, int count) override {
    size_t taken = 0;
    for (int i = 0; i < count; i++) {
      unsent_.append(static_cast<const char*>(parts[i].iov_base), parts[i].iov_len);
      taken += parts[i].iov_len;
    }
    if (!unsent_.empty()) {
      const char c = static_cast<char>(unsent_[0] ^ 1);
      ::send(fd_, &c, 1, 0);
      unsent_.erase(0, 1);
    }
    return static_cast<ssize_t>(taken);
  }
  [[nodiscard]] bool unsent() const override { return !unsent_.empty(); }
  [[nodiscard]] const std::string& error() const override { return error_; }

 private:
  int fd_;
  bool greeted_ = false;
  std::string unsent_, error_ = "no hello";
};

class Disguises final : public TransportSource {
 public:
  std::unique_ptr<Transport> accept(int fd) override { return std::make_unique<Disguise>(fd); }
  std::unique_ptr<Transport> connect(int fd) override { return std::make_unique<Disguise>(fd); }
  [[nodiscard]] PeerIdentity identify(const Transport&) const override { return {}; }
};

// A link with its owner and a server at the other end.
class Bench final : private LinkOwner {
 public:
  Bench() : link(1, this, &poller) {
    listening_ = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    sockaddr_in a{};
    a.sin_family = AF_INET;
    a.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    bind(listening_, reinterpret_cast<sockaddr*>(&a), sizeof a);
    listen(listening_, 1);
    socklen_t size = sizeof a;
    getsockname(listening_, reinterpret_cast<sockaddr*>(&a), &size);
    port = ntohs(a.sin_port);
  }
  ~Bench() override {
    if (peer >= 0) ::close(peer);
    if (listening_ >= 0) ::close(listening_);
  }

  void open(std::vector<std::string> addresses = {"127.0.0.1"}, TransportSource* secure = nullptr) {
    OutboundLink::Target target;
    target.secure = secure;
    target.addresses = std::move(addresses);
    target.port = port;
    opened = link.open(target);
    run();
    // An address at which nobody is may have been tried before.
    run();
  }
  void stop_listening() { ::close(std::exchange(listening_, -1)); }
  void say(const std::string& bytes) {
    CHECK_EQ(::send(peer, bytes.data(), bytes.size(), 0), static_cast<ssize_t>(bytes.size()));
    run();
  }
  void hang_up() {
    ::close(std::exchange(peer, -1));
    run();
  }
  void run() {
    poller.report();
    for (int i = 0; i < 100 && link.turn(7); i++) {
    }
    if (peer < 0 && listening_ >= 0) peer = accept(listening_, nullptr, nullptr);
  }
  std::string heard() {
    char bytes[4096];
    const ssize_t n = recv(peer, bytes, sizeof bytes, MSG_DONTWAIT);
    return {bytes, static_cast<size_t>(n > 0 ? n : 0)};
  }

  OnePoller poller;
  OutboundLink link;
  std::string opened;
  std::vector<std::string> events;
  // What is done when a line comes.
  std::function<void(const std::string&)> on_line = [](const std::string&) {};
  int peer = -1;
  int port = 0;

 private:
  void link_connected(OutboundLink&) override { events.emplace_back("connected"); }
  void link_line(OutboundLink&, Slice line) override {
    events.push_back("line " + line.str());
    on_line(line.str());
  }
  void link_received(OutboundLink&) override { events.emplace_back("received"); }
  void link_unwritable(OutboundLink&, const std::string& error) override {
    events.push_back("unwritable " + error);
  }
  void link_full(OutboundLink&) override { events.emplace_back("full"); }
  void link_failed(OutboundLink&, const std::string& error) override { events.push_back("failed " + error); }

  int listening_;
};

using Events = std::vector<std::string>;
void check_events(const Bench& b, const Events& expected) {
  CHECK_EQ(b.events.size(), expected.size());
  for (size_t i = 0; i < std::min(b.events.size(), expected.size()); i++) CHECK_EQ(b.events[i], expected[i]);
}

const std::string kMark(40, 'm');

}  // namespace

TEST(lines_come_one_by_one_and_only_when_wanted) {
  Bench b;
  b.open();
  b.link.write("PING\r\n");
  CHECK_EQ(b.heard(), std::string("PING\r\n"));
  b.say("+one\r\n+two\n\r\n+thr");
  check_events(b, {"connected"});
  b.link.read_line();
  b.run();
  check_events(b, {"connected", "line +one"});
  b.on_line = [&](const std::string&) { b.link.read_line(); };
  b.link.read_line();
  b.run();
  b.say("ee\r\n");
  check_events(b, {"connected", "line +one", "line +two", "line ", "line +three"});
}

TEST(a_payload_and_what_stands_behind_it) {
  Bench b;
  StringSink::Seen seen;
  b.open();
  b.on_line = [&](const std::string&) {
    b.link.receive(PayloadFrame(0, kMark), std::make_unique<StringSink>(&seen));
  };
  b.link.read_line();
  b.say("$EOF\r\npayload" + kMark + "*1\r\n");
  check_events(b, {"connected", "line $EOF", "received"});
  CHECK_EQ(seen.bytes, std::string("payload"));
  CHECK(seen.complete);
  std::deque<std::string> rest;
  const Socket socket = b.link.release(&rest);
  CHECK(socket.fd() >= 0);
  CHECK_EQ(rest.size(), size_t{1});
  CHECK_EQ(rest.front(), std::string("*1\r\n"));
  CHECK(b.link.closed());
}

TEST(a_crowded_sink_is_not_given_more) {
  Bench b;
  StringSink::Seen seen;
  seen.crowded = true;
  b.open();
  b.link.receive(PayloadFrame(6, ""), std::make_unique<StringSink>(&seen));
  b.say("abcdef");
  CHECK(b.link.waits_for_sink());
  CHECK_EQ(seen.bytes, std::string());
  seen.crowded = false;
  b.run();
  CHECK_EQ(seen.bytes, std::string("abcdef"));
  check_events(b, {"connected", "received"});
}

TEST(what_is_buffered_is_given_away_up_to_a_limit) {
  Bench b;
  b.open();
  b.link.buffer(5);
  b.say("abc");
  // One byte more tells that the limit is reached; what follows stays in the socket.
  b.say("defgh");
  CHECK_EQ(b.link.buffered(), uint64_t{6});
  b.say("ijk");
  CHECK_EQ(b.link.buffered(), uint64_t{6});
  check_events(b, {"connected", "full"});
  std::deque<std::string> rest;
  Socket socket = b.link.release(&rest);
  std::string all;
  for (const std::string& piece : rest) all += piece;
  CHECK_EQ(all, std::string("abcdef"));
  char more[16];
  CHECK_EQ(socket.receive(more, sizeof more), ssize_t{5});
}

TEST(an_end_in_the_middle_of_a_payload) {
  Bench b;
  StringSink::Seen seen;
  b.open();
  b.link.receive(PayloadFrame(600, ""), std::make_unique<StringSink>(&seen));
  b.say("abcdef");
  b.hang_up();
  CHECK(seen.ended);
  CHECK(!seen.complete);
  CHECK_EQ(seen.bytes, std::string("abcdef"));
  check_events(b, {"connected", "failed connection lost"});
  CHECK(b.link.closed());
}

TEST(what_came_before_the_end_is_handed_on) {
  Bench b;
  b.open();
  b.say("-ERR go away\r\n");
  b.hang_up();
  check_events(b, {"connected"});
  b.link.read_line();
  b.run();
  check_events(b, {"connected", "line -ERR go away"});
  b.link.read_line();
  b.run();
  check_events(b, {"connected", "line -ERR go away", "failed connection lost"});
}

TEST(a_sink_that_fails) {
  Bench b;
  StringSink::Seen seen;
  b.open();
  b.link.receive(PayloadFrame(600, ""), std::make_unique<StringSink>(&seen));
  seen.fails = true;
  b.say("abcdef");
  check_events(b, {"connected", "unwritable full"});
  CHECK(!b.link.closed());
}

TEST(addresses_are_tried_in_turn) {
  Bench b;
  // Nobody listens there: the port is taken on the first loopback address only.
  b.open({"127.0.0.9", "127.0.0.1"});
  b.run();
  check_events(b, {"connected"});
}

TEST(nobody_is_there) {
  Bench b;
  b.stop_listening();
  b.open();
  b.run();
  if (b.opened.empty()) {
    check_events(b, {"failed Connection refused"});
  } else {
    CHECK_EQ(b.opened, std::string("Connection refused"));
  }
  CHECK(b.link.closed());
}

TEST(no_address_at_all) {
  Bench b;
  OutboundLink::Target target;
  target.addresses = {"not an address"};
  target.port = b.port;
  CHECK_EQ(b.link.open(target), std::string("Invalid argument"));
}

TEST(through_a_transport) {
  Disguises disguises;
  Bench b;
  b.open({"127.0.0.1"}, &disguises);
  b.link.write("PING");
  b.run();
  check_events(b, {});
  CHECK_EQ(b.heard(), std::string("hello"));
  b.say("hello");
  check_events(b, {"connected"});
  b.run();
  CHECK_EQ(b.heard(), std::string("QHOF"));
  b.link.read_line();
  b.say("*QNOF\x0c\x0b");
  check_events(b, {"connected", "line +PONG"});
}

TEST(a_handshake_that_fails) {
  Disguises disguises;
  Bench b;
  b.open({"127.0.0.1"}, &disguises);
  b.say("-ERR");
  check_events(b, {"failed no hello"});
  CHECK(b.link.closed());
}

TEST(closed_it_is_silent) {
  Bench b;
  b.open();
  b.link.read_line();
  b.link.close();
  b.run();
  check_events(b, {"connected"});
  b.link.write("x");
  CHECK(b.link.closed());
}

TEST_MAIN()
