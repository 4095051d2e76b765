// Gives Snapshots::maintain() its time on the event loop, polls the spill thread, and reports on the snapshot
// budget.
#pragma once

#include <cstdint>

namespace kvasir {

class Core;

class SnapshotUpkeep {
 public:
  explicit SnapshotUpkeep(Core* core);

  // Runs one slice, whose length follows `clients_us`, the time spent on clients since the previous slice.
  // Returns true if the loop should run again soon.
  bool run(uint64_t clients_us);
  [[nodiscard]] bool unfinished() const { return unfinished_; }
  // When run() must poll the spill thread, as mono_us(); 0 if nothing waits for that thread.
  [[nodiscard]] uint64_t due_us() const;
  // Logs spill errors, and returns freed memory to the system after the last snapshot.
  void cron();

 private:
  bool maintain(uint64_t clients_us);

  Core& core_;
  bool unfinished_ = false;  // the last slice left work
};

}  // namespace kvasir
