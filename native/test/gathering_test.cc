#include "net/gathering.h"

#include <vector>

#include "check.h"

using kvasir::Gathering;

namespace {

// Clients that send in turn, at even intervals, for so many windows.
struct Load {
  Gathering g;
  std::vector<uint32_t> clients;
  uint64_t now_us = 1000000, cpu_us = 0;
  size_t next = 0;
  unsigned gathering = 0, windows = 0;

  explicit Load(size_t n) : clients(n) {}

  // every_us: from one request to the next; gathered_us: the same while they gather; cost_us: CPU time of
  // one.
  void run(unsigned n, double every_us, double gathered_us, double cost_us) {
    gathering = windows = 0;
    double at = 0, cpu = 0;
    while (windows < n) {
      at += g.wait_us() > 0 ? gathered_us : every_us;
      cpu += cost_us;
      g.read(&clients[next++ % clients.size()]);
      if (!g.turn_ended(now_us + static_cast<uint64_t>(at))) continue;
      g.end_window(now_us + static_cast<uint64_t>(at), cpu_us + static_cast<uint64_t>(cpu));
      // As behind a turn with one request.
      g.read(&clients[next++ % clients.size()]);
      (void)g.turn_ended(now_us + static_cast<uint64_t>(at));
      windows++;
      gathering += g.wait_us() > 0 ? 1 : 0;
    }
    now_us += static_cast<uint64_t>(at);
    cpu_us += static_cast<uint64_t>(cpu);
  }
};

}  // namespace

TEST(requests_gather_when_the_loop_is_nearly_always_busy) {
  Load load(50);
  load.run(100, 20, 20, 18);
  CHECK(load.gathering > 90);
  CHECK(load.g.enough() == 12);
  // Now and then it is tried without.
  CHECK(load.gathering < 100);
}

TEST(they_do_not_where_there_is_time) {
  Load load(50);
  load.run(100, 50, 50, 12);
  CHECK_EQ(load.gathering, 0u);
}

TEST(they_do_where_clients_get_more_done_by_it) {
  Load load(50);
  load.run(200, 20, 17, 11);
  load.run(100, 20, 17, 11);
  CHECK(load.gathering > 90);
  // Others come, to whom it makes no difference.
  load.run(400, 25, 25, 12);
  load.run(100, 25, 25, 12);
  CHECK(load.gathering < 10);
}

TEST(waits_in_vain_are_tried_ever_more_rarely) {
  Load load(50);
  load.run(2000, 25, 25, 12);
  CHECK(load.gathering > 0);
  load.run(4000, 25, 25, 12);
  CHECK(load.gathering > 0);
  CHECK(load.gathering < 10);
  // Whoever gains by them later does not wait for long.
  load.run(1200, 25, 20, 12);
  load.run(100, 25, 20, 12);
  CHECK(load.gathering > 90);
}

TEST(a_stall_before_a_trial_is_no_gain) {
  // Every fourth window gets less done; in one of the four runs it is the one before each trial.
  for (unsigned shift = 0; shift < 4; shift++) {
    Load load(50);
    unsigned gathering = 0;
    for (unsigned i = 0; i < 2000; i++) {
      const double every_us = i % 4 == shift ? 34 : 25;
      load.run(1, every_us, every_us, 12);
      gathering += load.gathering;
    }
    CHECK(gathering < 20);
  }
}

TEST(a_few_clients_are_never_kept_waiting) {
  Load load(4);
  load.run(100, 20, 20, 18);
  CHECK_EQ(load.gathering, 0u);
}

TEST(the_first_request_after_a_rest_does_not_wait) {
  Load load(50);
  load.run(100, 20, 20, 18);
  CHECK(load.g.wait_us() > 0);
  load.now_us += 1000000;
  load.run(1, 20, 20, 18);
  CHECK_EQ(load.g.wait_us(), 0u);
}

TEST_MAIN()
