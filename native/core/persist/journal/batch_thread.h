// A thread that appends batches to journal segments in the order given, while a write might block. It has its
// own copy of the bytes, so a stalled write holds nothing of the server's. All functions are called from one
// thread.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "persist/aof/aof_writer.h"
#include "persist/journal/segment_file.h"

namespace kvasir {

class BatchThread {
 public:
  struct Progress {
    AofWriter::Position written;    // after the last batch that is written
    uint64_t unwritten_bytes = 0;   // 0: the thread is idle
    uint64_t writing_since_ms = 0;  // when the running write began; 0: none runs
    int error = 0;                  // errno of a failed write, after which none follows
  };

  BatchThread() = default;
  // Waits for the running write.
  ~BatchThread();
  BatchThread(const BatchThread&) = delete;
  BatchThread& operator=(const BatchThread&) = delete;

  // Queues the bytes that `fill` appends to its argument. `end` is the position after them.
  void submit(const std::shared_ptr<SegmentFile>& file, AofWriter::Position end,
              const std::function<void(std::string*)>& fill);
  [[nodiscard]] Progress progress();
  // Waits until the thread is idle or has failed, but no longer than until a write has run for `limit_ms`.
  Progress wait(uint64_t limit_ms);
  // Drops the queued batches and the outcome of the running write.
  void reset();
  // Frees the buffer that is kept for the next batch.
  void trim();
  // The thread calls `notify` after each write. It may be empty.
  void on_progress(std::function<void()> notify);

 private:
  struct Job {
    std::shared_ptr<SegmentFile> file;
    std::string bytes;
    AofWriter::Position end;
  };
  void run();

  std::mutex mutex_;
  std::condition_variable submitted_, finished_;
  std::deque<Job> jobs_;  // without the running one
  std::string spare_;     // reused, because new pages cost more than the copy
  Progress progress_;
  uint64_t resets_ = 0;
  std::function<void()> notify_;
  bool stop_ = false;
  std::thread thread_;  // started by the first job
};

}  // namespace kvasir
