// Writes snapshots while the event loop runs: BGSAVE, AOF rewrites and full syncs.
//
// The loop serializes keys in slices between turns, and one thread per file writes them
// (persist/files/file_writer.h). A slice lasts about as long as the turn before it, between kMinSliceUs and
// kMaxSliceUs, so a busy server gives a save at most half of its time. Slices are skipped while the
// writer's queue is full.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "keyspace/snapshot.h"
#include "persist/rdb/rdb_save.h"

namespace kvasir {

class AofWriter;
class Core;

class BackgroundSaves {
 public:
  static constexpr uint64_t kMinSliceUs = 100;
  static constexpr uint64_t kMaxSliceUs = 1000;
  // After a long turn, a slice lasts at least the turn's length divided by this, even beyond kMaxSliceUs, so
  // that heavy traffic cannot starve a save.
  static constexpr uint64_t kLongTurnDivisor = 4;
  // How long to wait when the writer's queue is full.
  static constexpr uint64_t kPauseUs = 1000;

  enum class Form : uint8_t { kRdb, kCommands };
  struct Options {
    Form form = Form::kRdb;
    FileWriter::Options file;
    RdbFileTarget::Options rdb;
    bool without_data = false;  // the file has no keys
    // rdb-key-save-delay: microseconds per key, or if negative, keys per microsecond.
    int64_t key_delay_us = 0;
  };

  struct Parts {
    AofWriter& aof;
  };

  BackgroundSaves(Core* core, const Parts& parts);
  ~BackgroundSaves();
  BackgroundSaves(const BackgroundSaves&) = delete;
  BackgroundSaves& operator=(const BackgroundSaves&) = delete;

  // Starts writing the current contents of all databases, and sets *id. Returns 0 or errno; EAGAIN means
  // too many snapshots. The job ends with one SavedEvent or SaveFailedEvent, unless it is cancelled.
  int begin(const std::string& path, const Options& options, int* id);
  // Takes ownership of `fd`, also on failure.
  int begin(int fd, const Options& options, int* id);
  // Ends the job without an event and leaves its file. Does nothing if it has ended.
  void cancel(int id);
  [[nodiscard]] bool any() const { return !jobs_.empty(); }
  // Runs one slice. Returns true if work is left.
  bool run();
  // When the next slice is due, as mono_us(); 0 if no save is waiting for a timer.
  [[nodiscard]] uint64_t due_us() const;
  struct Progress {
    uint64_t keys, delivered;
  };
  // Summed over the running saves.
  [[nodiscard]] Progress progress() const;
  // The most snapshot memory in use during the last finished save of each kind.
  struct PeakMemory {
    size_t rdb = 0, aof = 0;
  };
  [[nodiscard]] PeakMemory last_peak_memory() const { return last_peak_memory_; }

 private:
  struct Job;
  // These two return true if the job can continue at once.
  bool run_slice(Job& job, uint64_t now_us, uint64_t until_us);
  bool step(Job& job, uint64_t now_us, uint64_t until_us);
  void report(Job& job);

  Core& core_;
  const Parts parts_;
  std::vector<std::unique_ptr<Job>> jobs_;
  int next_id_ = 1;
  PeakMemory last_peak_memory_;
  uint64_t slice_end_us_ = 0;  // end of the last slice
};

}  // namespace kvasir
