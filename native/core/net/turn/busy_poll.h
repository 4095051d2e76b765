// Polls for a few microseconds before an event loop sleeps.
//
// Waking a sleeping thread costs the sender an interrupt and the request several microseconds, most of all on
// a virtual machine. Polling avoids both, but costs CPU time. So it backs off exponentially in two cases:
//
// - Polls often find no event. The load is light, or clients cannot run because they share our CPU.
// - Many clients leave the loop idle for much of the time. Their rate does not depend on our wake-ups, unlike
//   that of a few clients that wait for each reply, or that of a load near saturation.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>

#include "base/system/clock.h"

namespace kvasir {

class BusyPoll {
 public:
  static constexpr uint32_t kMaxBackoff = 256;  // waits between two polls
  static constexpr uint32_t kMaxPause = 4096;   // waits between two samples
  static constexpr size_t kFewClients = 8;

  explicit BusyPoll(uint64_t (*now_us)() = mono_us) : now_us_(now_us) {}

  // Returns the result of `wait_ms(timeout)`, which behaves like epoll_wait(). A limit of 0 disables polling.
  template <class Wait>
  int wait(int ms, uint32_t limit_us, const Wait& wait_ms) {
    if (ms == 0) return wait_ms(0);
    if (limit_us == 0 || skipped_waits_ > 0) {
      if (skipped_waits_ > 0) skipped_waits_--;
      end_work();
      return wait_ms(ms);
    }
    int n = wait_ms(0);
    if (n != 0) return n;
    end_work();
    const uint64_t began = now_us_();
    uint64_t polled_us = 0;
    while (n == 0 && polled_us < limit_us) {
      n = wait_ms(0);
      polled_us = now_us_() - began;
    }
    record_outcome(polled_us < limit_us);
    sample_.polled_us += polled_us;
    if (++sample_.polls == kPollsPerSample) end_sample();
    if (n == 0) n = wait_ms(ms);
    working_since_us_ = now_us_();
    return n;
  }

  // Names the client that ended the last wait. A loop that names none polls as it would for a few clients.
  void note_client(const void* client) {
    if (!working_since_us_ || sample_.client_count > kFewClients) return;
    if (std::ranges::count(std::span(sample_.clients).first(sample_.client_count), client) == 0)
      sample_.clients[sample_.client_count++] = client;
  }

 private:
  static constexpr int kMaxCredit = 32, kMissCost = 4;
  static constexpr uint32_t kPollsPerSample = 64;
  // The loop is near saturation if it works at least this many times as long as it polls.
  static constexpr uint64_t kMinWorkPerPoll = 2;

  // Consecutive polls, and the work that followed each.
  struct Sample {
    uint32_t polls = 0;
    uint64_t polled_us = 0, worked_us = 0;
    std::array<const void*, kFewClients + 1> clients{};
    size_t client_count = 0;
  };

  void end_work() {
    if (working_since_us_) sample_.worked_us += now_us_() - *working_since_us_;
    working_since_us_.reset();
  }

  void end_sample() {
    if (sample_.client_count <= kFewClients || sample_.worked_us >= kMinWorkPerPoll * sample_.polled_us) {
      pause_ /= 4;
    } else {
      pause_ = std::clamp(2 * pause_, kPollsPerSample, kMaxPause);
      skipped_waits_ = std::max(skipped_waits_, pause_);
    }
    sample_ = {};
  }

  void record_outcome(bool hit) {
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
  uint32_t pause_ = 0;
  uint32_t skipped_waits_ = 0;
  Sample sample_;
  std::optional<uint64_t> working_since_us_;  // the end of the last poll, unless the loop has slept since
};

}  // namespace kvasir
