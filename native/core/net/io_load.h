// Decides whether the load calls for I/O threads. They add two thread switches to a request, which pays off
// only if several clients together keep the server busy.
#pragma once

#include <cstdint>

namespace kvasir {

class IoLoad {
 public:
  // Counts a client with traffic. `stamp` belongs to the client and starts as 0.
  void count_client(uint32_t* stamp) {
    if (*stamp != window_) clients_++;
    *stamp = window_;
  }

  // Ends a window of measurement. `busy_us` is the total active time of the main thread and the I/O threads.
  void sample(uint64_t now_us, uint64_t busy_us) {
    const uint64_t elapsed_us = now_us - began_us_;
    if (elapsed_us < kMinWindowUs) return;
    // CONFIG RESETSTAT lowers `busy_us`, so it can be below the previous sample.
    if (busy_us >= busy_us_) {
      const uint64_t percent = 100 * (busy_us - busy_us_) / elapsed_us;
      high_ = clients_ >= kMinClients && percent >= (high_ ? kStopPercent : kStartPercent);
    }
    began_us_ = now_us;
    busy_us_ = busy_us;
    clients_ = 0;
    window_++;
  }

  [[nodiscard]] bool high() const { return high_; }

 private:
  static constexpr uint64_t kMinWindowUs = 50'000;
  static constexpr uint64_t kStartPercent = 30, kStopPercent = 15;  // of one CPU
  static constexpr uint32_t kMinClients = 8;

  uint64_t began_us_ = 0, busy_us_ = 0;
  uint32_t window_ = 1, clients_ = 0;
  bool high_ = false;
};

}  // namespace kvasir
