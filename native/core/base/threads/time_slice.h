// Lets a long loop pause when it runs on the fiber of a sliced command (engine/slicing/sliced_commands.h).
//
//   YieldPoints points;
//   for (...) { ...; points.pass(); }
//
// Anywhere else, pass() does nothing, so the same loop serves short commands, transactions and scripts.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/system/clock.h"
#include "base/threads/fiber.h"

namespace kvasir {

class TimeSlice {
 public:
  // The slice that this thread is running, or nullptr.
  static TimeSlice* current() { return current_; }

  // Resumes the fiber, which yields at the first yield point after `until_us` (mono_us()).
  void run(Fiber* fiber, uint64_t until_us) {
    fiber_ = fiber;
    until_us_ = until_us;
    current_ = this;
    fiber->resume();
    current_ = nullptr;
  }
  [[nodiscard]] uint64_t until_us() const { return until_us_; }
  void yield_if_due() {
    if (mono_us() >= until_us_) fiber_->yield();
  }

 private:
  static inline thread_local TimeSlice* current_ = nullptr;
  Fiber* fiber_ = nullptr;
  uint64_t until_us_ = 0;
};

class YieldPoints {
 public:
  // After a short step, such as one element. Reads the clock only now and then.
  void pass() {
    if (slice_ != nullptr && ++passed_ % kPassesPerCheck == 0) [[unlikely]]
      slice_->yield_if_due();
  }
  // After a step of many elements or bytes.
  void check() const {
    if (slice_ != nullptr) slice_->yield_if_due();
  }

 private:
  static constexpr unsigned kPassesPerCheck = 16;
  TimeSlice* const slice_ = TimeSlice::current();
  unsigned passed_ = 0;
};

}  // namespace kvasir
