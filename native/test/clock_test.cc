#include "base/system/clock.h"

#include "check.h"

using namespace kvasir;

TEST(ticks_agree_with_the_monotonic_clock) {
  ticks_to_ns(1);  // measure the rate before
  const uint64_t before = mono_us();
  const uint64_t t0 = ticks();
  const uint64_t m0 = mono_us();
  while (mono_us() - m0 < 20000) {
  }
  const uint64_t m1 = mono_us();
  const uint64_t us = ticks_to_us(ticks() - t0);
  // The reading may be interrupted between the two clocks; the rate may not be wrong.
  CHECK(us + us / 50 >= m1 - m0);
  CHECK(us - us / 50 <= mono_us() - before);
  CHECK_EQ(ticks_to_us(0), 0u);
}

TEST(clocks_do_not_go_back) {
  uint64_t m = mono_us();
  uint64_t t = ticks();
  for (int i = 0; i < 10000; i++) {
    const uint64_t m2 = mono_us();
    const uint64_t t2 = ticks();
    CHECK(m2 >= m);
    CHECK(t2 >= t);
    m = m2;
    t = t2;
  }
}

TEST(wall_clock_is_unix_time) {
  const auto s = static_cast<int64_t>(time(nullptr));
  for (const int64_t seconds : {wall_ms() / 1000, wall_us() / 1000000}) {
    CHECK(seconds >= s - 1 && seconds <= time(nullptr) + 1);
  }
}

TEST_MAIN()
