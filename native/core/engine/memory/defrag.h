// Schedules active defragmentation, and the return of freed memory, which also runs with activedefrag off
// (docs/internals/defragmentation.md).
#pragma once

#include <cstddef>
#include <cstdint>

#include "keyspace/defrag_scan.h"

namespace kvasir {

namespace search {
class Catalog;
}

class Defragmenter {
 public:
  // activedefrag and the active-defrag-* parameters.
  struct Settings {
    bool enabled = false;
    uint64_t ignore_bytes = 8 << 20;
    uint64_t threshold_lower = 10, threshold_upper = 100;
    uint64_t cycle_min = 1, cycle_max = 25;
    uint64_t cycle_us = 500;
  };

  explicit Defragmenter(Keyspace* keyspace, search::Catalog* indexes = nullptr)
      : scan(keyspace), indexes_(indexes) {}

  // Measures fragmentation, and starts a pass or raises its CPU share.
  void cron(uint64_t now_us);
  // Starts a pass at cycle_max whatever the thresholds say, or speeds up the running one.
  void request_pass();
  // Ends the running pass, if any.
  void stop();
  // The monotonic time of the next slice; 0 if there is no work.
  [[nodiscard]] uint64_t due_us() const { return due_us_; }
  [[nodiscard]] bool is_due(uint64_t now_us) const { return due_us_ != 0 && now_us >= due_us_; }
  // Returns the slice's duration in microseconds. Only between commands, and while there is work.
  uint64_t run_slice();

  // Whether a pass is running.
  [[nodiscard]] bool running() const { return cpu_percent_ != 0; }
  [[nodiscard]] uint64_t cpu_percent() const { return cpu_percent_; }
  // Elapsed time of the running pass, and of all passes.
  [[nodiscard]] uint64_t current_us() const;
  [[nodiscard]] uint64_t total_us() const { return finished_us_ + current_us(); }
  void reset_stats();

  Settings settings;
  DefragScan scan;

 private:
  enum class Stage : uint8_t { kFlushBefore, kScan, kIndexes, kFlushAfter, kRelease, kDone };
  struct Pass {
    Stage stage = Stage::kFlushBefore;
    uint64_t started_us = 0, work_us = 0;
    size_t waste_before = 0;
    uint64_t hits = 0, visited = 0;
  };

  [[nodiscard]] bool exceeds_thresholds(size_t waste) const;
  [[nodiscard]] uint64_t cpu_percent_for(size_t waste) const;
  void run_at(uint64_t cpu_percent);
  void continue_pass(uint64_t until_us);
  // Returns false at the end of the stage.
  bool step(uint64_t until_us);
  void finish();

  search::Catalog* indexes_;
  Pass pass_;
  uint64_t due_us_ = 0, cpu_percent_ = 0, finished_us_ = 0;
  // After a pass that gained little, the next starts only at this time, or once this many bytes are wasted.
  uint64_t retry_us_ = 0;
  size_t retry_waste_ = 0;
};

}  // namespace kvasir
