#include "net/turn/busy_poll.h"

#include "check.h"

using kvasir::BusyPoll;

namespace {

uint64_t clock_us = 0;

// An event loop on a simulated clock, in which a poll takes a microsecond.
struct Loop {
  BusyPoll busy_poll{[] { return clock_us; }};
  uint64_t polls = 0, sleeps = 0;
  size_t clients = 1;    // they take turns
  uint64_t work_us = 0;  // for each event
  char sockets[50] = {};

  void run(int events, uint64_t gap_us, uint32_t limit_us = 25) {
    polls = sleeps = 0;
    for (int i = 0; i < events; i++) {
      const uint64_t due_us = clock_us + gap_us;
      const int n = busy_poll.wait(100, limit_us, [&](int ms) {
        (ms == 0 ? polls : sleeps)++;
        clock_us = ms == 0 ? clock_us + 1 : due_us;
        return clock_us >= due_us ? 1 : 0;
      });
      CHECK_EQ(n, 1);
      busy_poll.note_client(&sockets[static_cast<size_t>(i) % clients]);
      clock_us += work_us;
    }
  }
};

TEST(does_not_sleep_between_close_events) {
  Loop loop;
  loop.run(1000, 10);
  CHECK_EQ(loop.sleeps, 0U);
}

TEST(a_limit_of_zero_never_polls) {
  Loop loop;
  loop.run(1000, 10, 0);
  CHECK_EQ(loop.polls, 0U);
}

TEST(backs_off_under_a_light_load_and_recovers) {
  Loop loop;
  loop.run(1000, 10);
  loop.run(10000, 200);
  CHECK(loop.polls < 2000);
  loop.run(1000, 10);
  CHECK(loop.sleeps <= BusyPoll::kMaxBackoff);
}

TEST(one_long_gap_does_not_end_polling) {
  Loop loop;
  loop.run(100, 10);
  loop.run(1, 5000);
  loop.run(100, 10);
  CHECK_EQ(loop.sleeps, 0U);
}

TEST(polls_for_a_few_clients_that_leave_the_loop_mostly_idle) {
  Loop loop{.clients = BusyPoll::kFewClients, .work_us = 5};
  loop.run(10000, 20);
  CHECK_EQ(loop.sleeps, 0U);
}

TEST(sleeps_under_a_medium_load_from_many_clients) {
  for (const size_t clients : {BusyPoll::kFewClients + 1, size_t{50}}) {
    Loop loop{.clients = clients, .work_us = 12};
    loop.run(100000, 13);
    CHECK(loop.sleeps > 98000);
  }
}

TEST(polls_for_many_clients_near_saturation) {
  Loop loop{.clients = 50, .work_us = 10};
  loop.run(10000, 4);
  CHECK_EQ(loop.sleeps, 0U);
}

TEST(time_asleep_is_not_work) {
  Loop loop{.clients = 50, .work_us = 12};
  uint64_t sleeps = 0;
  for (int burst = 0; burst < 2000; burst++) {
    loop.run(1, 5000, burst % 2 == 0 ? 0 : 25);
    loop.run(50, 13);
    sleeps += loop.sleeps;
  }
  CHECK(sleeps > 97000);
}

TEST(polls_again_when_the_load_rises_or_few_clients_remain) {
  for (const bool rises : {false, true}) {
    Loop loop{.clients = 50, .work_us = 12};
    loop.run(20000, 13);
    if (!rises) loop.clients = 1;
    loop.run(20000, rises ? 3 : 13);
    CHECK(loop.sleeps <= BusyPoll::kMaxPause);
  }
}

}  // namespace

TEST_MAIN()
