// The offsets of `durable-replication` (docs/internals/durable-replication.md). A write is committed when
// every replica that could replace this primary has it. All offsets are replication offsets.
#pragma once

#include <algorithm>
#include <cstdint>

namespace kvasir {

class CommitOffsets {
 public:
  bool enabled = false;
  // On a replica: the primary announces its commit offset, so replies can wait for that offset to advance.
  bool primary_announces = false;
  // On a replica: the offset that this server or a chained replica waits for; -1: none.
  int64_t awaited = -1;
  // On a primary: a replica waits for the commit offset to be announced.
  bool announcement_requested = false;

  [[nodiscard]] int64_t committed() const { return committed_; }
  void commit(int64_t offset) { committed_ = std::max(committed_, offset); }

  // Returns the end of the last write, given the end of the log.
  int64_t last_write(int64_t log_end) {
    if (log_end > classified_) last_write_ = classified_ = log_end;
    return last_write_;
  }
  // The log from `begin` to `end` changes no data, so no reply has to wait for it.
  void skip(int64_t begin, int64_t end) {
    last_write(begin);
    classified_ = end;
  }
  // Treats the whole log as writes, including ranges given to skip(), so that replies wait for all of it.
  void mark_written(int64_t log_end) { last_write_ = classified_ = log_end; }
  // Makes the current data count as uncommitted until `log_end` is committed again, even if `log_end` is 0.
  void restart(int64_t log_end) {
    mark_written(log_end);
    committed_ = log_end - 1;
    awaited = -1;
  }

 private:
  int64_t committed_ = -1;
  int64_t last_write_ = 0;
  int64_t classified_ = 0;  // the log up to here is covered by last_write_, or skipped
};

}  // namespace kvasir
