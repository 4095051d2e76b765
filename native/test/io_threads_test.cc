// I/O threads by themselves and under a reactor. Of use with -DKVASIR_SANITIZE=thread as well.
#include "net/io_threads.h"

#include <poll.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstring>
#include <string>
#include <vector>

#include "check.h"
#include "engine_fixture.h"
#include "net/reactor.h"

using namespace kvasir;

namespace {

TEST(every_item_once) {
  IoThreads threads;
  std::vector<uint32_t> done;
  uint64_t expected = 0, sum = 0;
  for (const size_t size : {1, 4, 2, 5}) {
    CHECK(threads.resize(size).empty());
    CHECK(threads.size() == size);
    for (uint32_t round = 1; round <= 2000; round++) {
      const size_t n = round % 37;
      done.assign(n, 0);
      const auto next = round % 3 == 0 ? IoThreads::Next::kSoon : IoThreads::Next::kLater;
      threads.share(n, round % 2 == 0, next, [&](size_t thread, size_t i) {
        CHECK(thread < size);
        done[i] += round;
      });
      for (const uint32_t d : done) sum += d;
      expected += n * round;
    }
  }
  CHECK(sum == expected);
  // Nobody waits for a thread without a CPU: on a busy machine one may have slept through all of that.
  for (size_t i = 1; i < 5; i++) {
    for (int tries = 0; tries < 100'000 && threads.active_us(i) == 0; tries++) {
      threads.share(8, true, IoThreads::Next::kSoon, [](size_t, size_t) {});
      usleep(100);
    }
    CHECK(threads.active_us(i) > 0);
  }
}

TEST(few_calls_wake_nobody) {
  IoThreads threads;
  CHECK(!threads.worth(1000, true));
  CHECK(threads.resize(2).empty());
  CHECK(threads.worth(1000, false));
  CHECK(!threads.worth(2, false));
  CHECK(threads.worth(2, true));
  CHECK(!threads.worth(0, true));
  while (threads.active()) usleep(100);
}

// Reports what poll() says, every time.
class PollPoller final : public Poller {
 public:
  struct Watch {
    int fd;
    Pollable* target;
    bool write;
  };
  Handle add(int fd, Pollable* target, bool) override {
    return watches_.emplace_back(std::make_unique<Watch>(Watch{fd, target, false})).get();
  }
  void watch(Handle h, bool, bool write) override { static_cast<Watch*>(h)->write = write; }
  void remove(Handle h) override { static_cast<Watch*>(h)->target = nullptr; }
  void poll() override {
    std::vector<pollfd> fds;
    std::erase_if(watches_, [](const auto& w) { return w->target == nullptr; });
    for (const auto& w : watches_) {
      fds.push_back({w->fd, static_cast<short>(POLLIN | POLLRDHUP | (w->write ? POLLOUT : 0)), 0});
    }
    ::poll(fds.data(), fds.size(), 0);
    for (size_t i = 0; i < fds.size(); i++) {
      const short ready = fds[i].revents;
      if (ready == 0 || watches_[i]->target == nullptr) continue;
      watches_[i]->target->on_ready((ready & ~POLLOUT) != 0, (ready & POLLOUT) != 0,
                                    (ready & (POLLRDHUP | POLLHUP | POLLERR)) != 0);
    }
  }
  void wake() override {}
  void wake_after(uint64_t) override {}

 private:
  std::vector<std::unique_ptr<Watch>> watches_;
};

std::string request(const std::vector<std::string>& words) {
  std::string wire = "*" + std::to_string(words.size()) + "\r\n";
  for (const std::string& w : words) wire += "$" + std::to_string(w.size()) + "\r\n" + w + "\r\n";
  return wire;
}

// Clients that send short and long values at once, some of whom leave before they are answered.
TEST(many_clients) {
  test::EngineFixture fixture;
  Core& core = fixture.engine.core;
  PollPoller poller;
  Reactor reactor(&fixture.engine, &poller);
  const std::string path = "/tmp/kvasir-io-threads-" + std::to_string(getpid());
  CHECK(reactor.listeners().listen_unix(path, 0, "", 64).error.empty());
  core.settings.io_threads_always_active = true;
  struct Peer {
    int fd;
    std::string expected, got;
  };
  std::vector<Peer> peers;
  for (int round = 0; round < 60; round++) {
    core.settings.io_threads = 1 + round / 5 % 4;
    core.settings.io_uring = round % 3 != 0;
    while (peers.size() < 24) {
      sockaddr_un address{};
      address.sun_family = AF_UNIX;
      memcpy(address.sun_path, path.c_str(), path.size());
      const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0);
      CHECK(connect(fd, reinterpret_cast<sockaddr*>(&address), sizeof address) == 0);
      peers.push_back({fd, "", ""});
    }
    for (size_t i = 0; i < peers.size(); i++) {
      const std::string key = "k" + std::to_string(i);
      const std::string value(i % 8 == 0 ? 100000 : i * 10, static_cast<char>('a' + round % 26));
      std::string wire = request({"set", key, value});
      for (int n = 0; n < 3; n++) wire += request({"get", key});
      const std::string bulk = "$" + std::to_string(value.size()) + "\r\n" + value + "\r\n";
      peers[i].expected = "+OK\r\n" + bulk + bulk + bulk;
      peers[i].got.clear();
      for (size_t at = 0; at < wire.size();) {
        const ssize_t n = send(peers[i].fd, wire.data() + at, wire.size() - at, MSG_NOSIGNAL);
        if (n > 0) {
          at += static_cast<size_t>(n);
        } else {
          poller.poll();
          reactor.turn();
        }
      }
    }
    for (int i = 0; i < 3; i++) {
      close(peers.back().fd);
      peers.pop_back();
    }
    for (bool all = false; !all;) {
      poller.poll();
      reactor.turn();
      all = true;
      for (Peer& p : peers) {
        char piece[65536];
        for (ssize_t n; (n = recv(p.fd, piece, sizeof piece, 0)) > 0;) {
          p.got.append(piece, static_cast<size_t>(n));
        }
        all &= p.got.size() >= p.expected.size();
      }
    }
    for (const Peer& p : peers) CHECK(p.got == p.expected);
  }
  CHECK(core.counters.threaded_reads > 0);
  CHECK(core.counters.threaded_writes > 0);
  for (const Peer& p : peers) close(p.fd);
  reactor.shutdown();
  unlink(path.c_str());
}

}  // namespace

TEST_MAIN()
