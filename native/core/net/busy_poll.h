// Polls for a few microseconds before an event loop sleeps.
//
// Waking a sleeping thread costs the sender an interrupt and the request several microseconds, most of all on
// a virtual machine. Polling avoids both, but wastes CPU time if no event comes. So polling continues only
// while most polls find an event, and otherwise backs off exponentially. It thus backs off under a light
// load, and when clients cannot run because they share our CPU.
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/clock.h"

namespace kvasir {

class BusyPoll {
 public:
  static constexpr uint32_t kMaxBackoff = 256;  // waits between two polls

  explicit BusyPoll(uint64_t (*now_us)() = mono_us) : now_us_(now_us) {}

  // Returns the result of `wait_ms(timeout)`, which behaves like epoll_wait(). A limit of 0 disables polling.
  template <class Wait>
  int wait(int ms, uint32_t limit_us, const Wait& wait_ms) {
    if (ms == 0 || limit_us == 0) return wait_ms(ms);
    if (skipped_waits_ > 0) {
      skipped_waits_--;
      return wait_ms(ms);
    }
    int n = wait_ms(0);
    if (n != 0) return n;
    const uint64_t until = now_us_() + limit_us;
    bool in_time = true;
    while (n == 0 && in_time) {
      n = wait_ms(0);
      in_time = now_us_() < until;
    }
    record(in_time);
    return n != 0 ? n : wait_ms(ms);
  }

 private:
  static constexpr int kMaxCredit = 32, kMissCost = 4;

  void record(bool hit) {
    credit_ = std::clamp(credit_ + (hit ? 1 : -kMissCost), 0, kMaxCredit);
    if (credit_ == kMaxCredit) {
      backoff_ = 1;
    } else if (credit_ == 0) {
      backoff_ = std::min(2 * backoff_, kMaxBackoff);
      skipped_waits_ = backoff_;
    }
  }

  uint64_t (*now_us_)();
  int credit_ = 0;
  uint32_t backoff_ = 1;
  uint32_t skipped_waits_ = 0;
};

}  // namespace kvasir
