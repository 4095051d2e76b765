// Gives Snapshots::maintain() its time on the event loop, and reports on the snapshot budget.
#pragma once

#include <cstdint>

namespace kvasir {

class Core;

class SnapshotUpkeep {
 public:
  explicit SnapshotUpkeep(Core* core) : core_(*core) {}

  // Runs one slice. Returns true if the loop should run again soon.
  bool run();
  [[nodiscard]] bool unfinished() const { return unfinished_since_us_ != 0; }
  // Logs spill errors, and returns freed memory to the system after the last snapshot.
  void cron();

 private:
  Core& core_;
  uint64_t unfinished_since_us_ = 0;  // end of the last slice if it left work, else 0
};

}  // namespace kvasir
