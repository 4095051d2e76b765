#include "net/busy_poll.h"

#include "check.h"

using kvasir::BusyPoll;

namespace {

uint64_t clock_us = 0;

// An event loop on a simulated clock, in which a poll takes a microsecond.
struct Loop {
  BusyPoll busy_poll{[] { return clock_us; }};
  uint64_t polls = 0, sleeps = 0;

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

}  // namespace

TEST_MAIN()
