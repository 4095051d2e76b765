// Sampled statistics: rates over the last 16 samples (INFO's instantaneous_* fields) and the process's memory
// at the last sample. The cron takes a sample every 100 ms.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "state/core.h"

namespace kvasir {

// A rate: the ratio of the increases of two counters, averaged over the last 16 samples.
class RateMeter {
 public:
  static constexpr size_t kSamples = 16;
  // Records (increase of value) * factor / (increase of base) since the last call. The first call only sets
  // the baseline.
  void sample(uint64_t value, uint64_t base, uint64_t factor);
  [[nodiscard]] uint64_t mean() const;
  void reset() { *this = {}; }

 private:
  std::array<uint64_t, kSamples> samples_{};
  size_t next_ = 0;
  uint64_t last_value_ = 0, last_base_ = 0;
  bool started_ = false;
};

class LoadSamples {
 public:
  static constexpr int64_t kPeriodMs = 100;

  // Memory statistics, sampled together so that their ratios are meaningful.
  struct Memory {
    size_t used = 0;      // used_memory()
    size_t rss = 0;       // resident set of the whole process
    size_t active = 0;    // slabs that hold objects, large objects, bucket arrays
    size_t resident = 0;  // active plus slabs not yet returned to the OS; at most rss
  };

  RateMeter commands, net_input, net_output, repl_input, repl_output, cycles, cycle_us;
  [[nodiscard]] const Memory& memory() const { return memory_; }
  [[nodiscard]] size_t peak() const { return peak_; }

  // Part of every cron, hz times a second.
  void cron(const Counters& counters, int64_t hz);
  void sample_memory();
  // Updates the peak and returns the current used_memory().
  size_t note_used();
  // Catches peaks between crons. Fast commands and reads with short replies allocate little, so most of them
  // skip the check.
  [[gnu::always_inline]] void after_command(uint64_t commands_processed, uint64_t duration_ns,
                                            bool may_allocate) {
    if ((duration_ns >= kQuickCommandNs && may_allocate) || commands_processed % kCommandsPerPeakCheck == 0)
      note_used();
  }
  // CONFIG RESETSTAT
  void reset_rates();

 private:
  static constexpr uint64_t kQuickCommandNs = 1000;
  static constexpr uint64_t kCommandsPerPeakCheck = 32;

  Memory memory_;
  size_t peak_ = 0;
  uint64_t cron_loops_ = 0;
};

}  // namespace kvasir
