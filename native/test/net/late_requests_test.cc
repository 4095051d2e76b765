// Requests that arrive between the loop's poll and its turn.
#include <unistd.h>

#include <string>

#include "base/system/scratch_file.h"
#include "check.h"
#include "engine_fixture.h"
#include "net/reactor.h"
#include "reactor_fixture.h"

using namespace kvasir;

namespace {

void send_text(int fd, const std::string& text) {
  CHECK(send(fd, text.data(), text.size(), MSG_NOSIGNAL) == static_cast<ssize_t>(text.size()));
}

std::string received_text(int fd) {
  char text[64];
  const ssize_t n = recv(fd, text, sizeof text, 0);
  return {text, n > 0 ? static_cast<size_t>(n) : 0};
}

struct SteppedServer {
  SteppedServer() { CHECK(reactor.listeners().listen_unix(path, 0, "", 64).error.empty()); }
  ~SteppedServer() {
    reactor.shutdown();
    unlink(path.c_str());
  }
  SteppedServer(const SteppedServer&) = delete;
  SteppedServer& operator=(const SteppedServer&) = delete;

  std::string await_reply(int fd) {
    std::string reply;
    while ((reply = received_text(fd)).empty()) {
      poller.poll();
      reactor.turn();
    }
    return reply;
  }
  std::string call(int fd, const std::string& text) {
    send_text(fd, text);
    return await_reply(fd);
  }
  int connect() {
    const int fd = test::connect_to(path);
    CHECK_EQ(call(fd, "ping\r\n"), "+PONG\r\n");
    return fd;
  }

  test::EngineFixture fixture;
  test::PollPoller poller;
  Reactor reactor{&fixture.engine, &poller};
  const std::string path = "/tmp/kvasir-late-requests-" + std::to_string(getpid());
};

TEST(a_write_from_an_io_thread_does_not_pass_an_abandoned_one) {
  SteppedServer server;
  Core& core = server.fixture.engine.core;
  core.settings.io_threads = 2;
  core.settings.io_threads_always_active = true;
  const int old = server.connect();
  const int newer = server.connect();
  // Only the newer connection is lent again, so nothing but a poll reveals the old one's write.
  server.reactor.io_threads().recall_all();
  CHECK_EQ(server.call(newer, "ping\r\n"), "+PONG\r\n");
  send_text(old, "set k old\r\n");
  close(old);
  const uint64_t reads = core.counters.threaded_reads;
  send_text(newer, "set k new\r\n");
  while (core.counters.threaded_reads == reads) server.reactor.turn();
  CHECK_EQ(server.await_reply(newer), "+OK\r\n");
  CHECK_EQ(server.call(newer, "get k\r\n"), "$3\r\nnew\r\n");
  close(newer);
}

TEST(a_late_write_shares_the_fsync_of_a_short_turn) {
  SteppedServer server;
  AofWriter& aof = server.fixture.engine.aof;
  aof.set_policy(FsyncPolicy::kAlways);
  aof.open(open_unnamed_file("/tmp"), 0, 0);
  aof.mark_loadable();
  const int early = server.connect();
  const int late = server.connect();
  // On a busy host, some turns are not short.
  bool has_shared = false;
  for (int attempt = 0; attempt < 1000 && !has_shared; attempt++) {
    for (const int fd : {early, late}) send_text(fd, "set k 0\r\n");
    for (const int fd : {early, late}) CHECK_EQ(server.await_reply(fd), "+OK\r\n");
    send_text(early, "set early 1\r\n");
    server.poller.poll();
    send_text(late, "set late 1\r\n");
    server.reactor.turn();
    CHECK_EQ(received_text(early), "+OK\r\n");
    CHECK(aof.waiting() == 0);
    has_shared = received_text(late) == "+OK\r\n";
    if (!has_shared) CHECK_EQ(server.await_reply(late), "+OK\r\n");
  }
  CHECK(has_shared);
  aof.stop(0);
  close(early);
  close(late);
}

}  // namespace

TEST_MAIN()
