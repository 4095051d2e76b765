// I/O threads under a reactor. CI also runs this with ThreadSanitizer.
#include "net/threads/io_threads.h"

#include <sys/socket.h>
#include <unistd.h>

#include <cstring>
#include <random>
#include <string>
#include <vector>

#include "check.h"
#include "engine_fixture.h"
#include "net/reactor.h"
#include "reactor_fixture.h"
#include "state/clients/client_info.h"

using namespace kvasir;

namespace {

using Lending = IoLoad::Lending;
using test::connect_to;
using test::PollPoller;
using test::request;

struct LoadWindows {
  Lending next(size_t clients, uint64_t percent, uint32_t depth = 1, bool input_waits = false) {
    for (size_t i = 0; i < 1000; i++) load.count_turn(&stamps[i % clients], depth, input_waits);
    load.sample(now_us += 100'000, busy_us += percent * 1000);
    return load.lending();
  }
  IoLoad load;
  uint64_t now_us = 0, busy_us = 0;
  uint16_t stamps[50] = {};
};

TEST(many_clients_are_lent_while_the_server_is_busy) {
  LoadWindows windows;
  CHECK(windows.next(1, 100) == Lending::kNone);
  CHECK(windows.next(50, 20) == Lending::kNone);
  CHECK(windows.next(50, 40) == Lending::kAll);
  CHECK(windows.next(50, 20) == Lending::kAll);
  windows.busy_us = 0;
  CHECK(windows.next(50, 1) == Lending::kAll);
  CHECK(windows.next(50, 10) == Lending::kNone);
}

TEST(few_clients_are_lent_if_their_pipelines_overlap) {
  LoadWindows windows;
  CHECK(windows.next(1, 20, 500, true) == Lending::kNone);
  CHECK(windows.next(1, 100, 500, true) == Lending::kDeepPipelines);
  CHECK(windows.next(1, 100, 500, false) == Lending::kNone);
  CHECK(windows.next(1, 100, 1, true) == Lending::kNone);
  CHECK(windows.next(2, 100, kDeepPipeline) == Lending::kDeepPipelines);
  CHECK(windows.next(2, 100, kDeepPipeline - 1) == Lending::kNone);
}

TEST(leased_replies_outlive_their_turn) {
  constexpr size_t kBytes = 40'000;
  ReplyArena replies;
  IoArenas arenas;
  const auto turn = [&](char letter, size_t bytes) {
    memset(replies.reserve(bytes), letter, bytes);
    replies.commit(bytes);
    arenas.begin(&replies, uint64_t{128} << 20);  // allows two spares
    IoArenas::Lease lease = arenas.lease();
    arenas.end();
    replies.reset();
    arenas.trim();
    return lease;
  };
  CHECK(!turn('x', 100));
  const char* const written = replies.position();
  const IoArenas::Lease first = turn('a', kBytes);
  IoArenas::Lease second = turn('b', kBytes);
  CHECK(first && second);
  CHECK(!turn('c', kBytes));
  second.reset();
  CHECK(turn('d', kBytes) != nullptr);
  CHECK(std::string(written, kBytes) == std::string(kBytes, 'a'));
}

// The socket stays full, so the thread parses ahead. Reads end at any place in requests of every form.
TEST(one_deep_pipeline) {
  test::EngineFixture fixture;
  Core& core = fixture.engine.core;
  PollPoller poller;
  Reactor reactor(&fixture.engine, &poller);
  const std::string path = "/tmp/kvasir-io-pipeline-" + std::to_string(getpid());
  CHECK(reactor.listeners().listen_unix(path, 0, "", 64).error.empty());
  core.settings.io_threads = 2;
  core.settings.io_threads_always_active = true;
  std::mt19937 random(getpid());
  std::string wire, expected, got;
  for (int i = 1; i <= 20'000; i++) {
    const std::string value(i % 2000 == 0 ? 3 * i : random() % 200, static_cast<char>('a' + i % 26));
    wire += i % 3 == 0 ? "ping\r\n*0\r\n" : request({"ping"});
    wire += request({"set", "k", value});
    expected += "+PONG\r\n+OK\r\n";
    for (int n = 0; n < 2; n++) {
      wire += request({"get", "k"});
      expected += "$" + std::to_string(value.size()) + "\r\n" + value + "\r\n";
    }
  }
  wire += "*x\r\n";
  expected += "-ERR Protocol error: invalid multibulk length\r\n";
  const int fd = connect_to(path);
  size_t sent = 0;
  for (ssize_t received = -1; received != 0;) {
    const ssize_t n = send(fd, wire.data() + sent, wire.size() - sent, MSG_NOSIGNAL);
    if (n > 0) sent += static_cast<size_t>(n);
    const uint64_t reads = core.counters.threaded_reads;
    poller.poll();
    reactor.turn();
    if (core.counters.threaded_reads > reads && random() % 8 == 0) reactor.io_threads().recall_all();
    char piece[65536];
    while ((received = recv(fd, piece, sizeof piece, 0)) > 0)
      got.append(piece, static_cast<size_t>(received));
  }
  CHECK(got == expected);
  CHECK(core.counters.net_input == wire.size());
  CHECK(core.counters.threaded_reads > 0);
  close(fd);
  reactor.shutdown();
  unlink(path.c_str());
}

// Clients send short and long values concurrently, and some disconnect before their replies. Meanwhile
// connections are listed, and recalled from the I/O threads, at random.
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
  std::mt19937 random(getpid());
  const auto turn = [&] {
    poller.poll();
    reactor.turn();
    reactor.connections().for_each([&](Connection& c) {
      if (random() % 16 == 0) CHECK(!client_info(core, c, false).empty());
      if (random() % 64 == 0) reactor.io_threads().recall(c);
    });
    if (random() % 16 == 0) reactor.cron(10);
  };
  for (int round = 0; round < 200; round++) {
    core.settings.io_threads = 1 + round / 5 % 4;
    while (peers.size() < 24) {
      peers.push_back({connect_to(path), "", ""});
    }
    for (size_t i = 0; i < peers.size(); i++) {
      const std::string key = "k" + std::to_string(i);
      const std::string value(i % 8 == 0 ? 100000 : i * 10, static_cast<char>('a' + round % 26));
      std::string wire = request({"set", key, value});
      for (int n = 0; n < 3; n++) wire += request({"get", key});
      const std::string bulk = "$" + std::to_string(value.size()) + "\r\n" + value + "\r\n";
      peers[i].expected = "+OK\r\n";
      for (int n = 0; n < 3; n++) peers[i].expected += bulk;
      peers[i].got.clear();
      for (size_t at = 0; at < wire.size();) {
        const ssize_t n =
            send(peers[i].fd, wire.data() + at,
                 std::min<size_t>(wire.size() - at, 1 + random() % (2 * wire.size())), MSG_NOSIGNAL);
        if (n > 0) at += static_cast<size_t>(n);
        if (at < wire.size()) turn();
      }
    }
    for (int i = 0; i < 3; i++) {
      close(peers.back().fd);
      peers.pop_back();
    }
    for (bool all = false; !all;) {
      turn();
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
