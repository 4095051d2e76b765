// Decides whether the load calls for I/O threads. They add two thread switches to each read, which pays off
// only if the server is busy, and has other requests to execute meanwhile.
#pragma once

#include <cstdint>

namespace kvasir {

// From this many requests in one read, the work on them outweighs the thread switches.
inline constexpr uint32_t kDeepPipeline = 64;

class IoLoad {
 public:
  // The connections that gain from a thread.
  enum class Lending : uint8_t { kNone, kDeepPipelines, kAll };

  // Counts a turn in which a client had traffic. `stamp` belongs to the client and starts as 0.
  // `input_waits`: a thread could have parsed more of its input while these requests ran.
  void count_turn(uint16_t* stamp, uint32_t requests, bool input_waits) {
    if (*stamp != window_) traffic_.clients++;
    *stamp = window_;
    traffic_.requests += requests;
    if (requests < kDeepPipeline) return;
    const bool alternates = traffic_.last_pipeline != nullptr && traffic_.last_pipeline != stamp;
    if (input_waits || alternates) traffic_.overlapping += requests;
    traffic_.last_pipeline = stamp;
  }

  // Ends a window of measurement. `busy_us` is the total active time of the main thread and the I/O threads.
  void sample(uint64_t now_us, uint64_t busy_us) {
    const uint64_t elapsed_us = now_us - began_us_;
    if (elapsed_us < kMinWindowUs) return;
    // CONFIG RESETSTAT lowers `busy_us`, so it can be below the previous sample.
    if (busy_us >= busy_us_) lending_ = decide(100 * (busy_us - busy_us_) / elapsed_us);
    began_us_ = now_us;
    busy_us_ = busy_us;
    traffic_ = {};
    window_++;
  }

  [[nodiscard]] Lending lending() const { return lending_; }

 private:
  static constexpr uint64_t kMinWindowUs = 50'000;
  static constexpr uint64_t kStartPercent = 30, kStopPercent = 15;  // of one CPU
  // So many clients overlap with each other even if each waits for every reply.
  static constexpr uint32_t kManyClients = 8;

  struct Traffic {
    uint32_t clients = 0;
    uint64_t requests = 0;
    uint64_t overlapping = 0;             // requests of deep pipelines during which a thread had work
    const void* last_pipeline = nullptr;  // only compared
  };

  [[nodiscard]] Lending decide(uint64_t busy_percent) const {
    if (busy_percent < (lending_ == Lending::kNone ? kStartPercent : kStopPercent)) return Lending::kNone;
    if (traffic_.clients >= kManyClients) return Lending::kAll;
    return 2 * traffic_.overlapping > traffic_.requests ? Lending::kDeepPipelines : Lending::kNone;
  }

  uint64_t began_us_ = 0, busy_us_ = 0;
  Traffic traffic_;
  uint16_t window_ = 1;
  Lending lending_ = Lending::kNone;
};

}  // namespace kvasir
