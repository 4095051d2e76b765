// Writes chunks to a file on a background thread, which encodes the deferred strings, computes the CRC-64,
// writes, triggers incremental write-back and syncs at the end. The event loop only serializes, and blocks on
// the disk only if it chooses to wait.
//
// After the first failure, pushed chunks are discarded and error() reports the cause. The writer never
// deletes the file: the owner must remove a partial one.
//
// Threads: the owner calls all functions from one thread. Only Options::notify runs on the writer's thread.
#pragma once

#include <atomic>
#include <cerrno>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "persist/files/chunk_coder.h"

namespace kvasir {

class FileWriter {
 public:
  // Upper bound on the queue size at which the writer counts as full.
  static constexpr size_t kMaxWaitingBytes = 8 * 1024 * 1024;

  struct Options {
    bool compress = true;
    bool checksum = true;
    bool incremental_fsync = true;  // rdb-save-incremental-fsync
    bool to_pipe = false;           // not a regular file: nothing to sync
    bool keep_cache = false;        // keep the data in the page cache, as it will be read soon
    std::vector<int> cpus;          // CPU affinity of the thread; empty: the owner's
    // The memory budget for waiting chunks, which are moved to a temporary file when it is exceeded; may be
    // nullptr.
    SnapshotMemory* memory = nullptr;
    // Called when there is room again after crowded() was true, and when done.
    std::function<void()> notify;
  };
  // Takes ownership of fd, which must be at offset 0, and closes it after the last write.
  FileWriter(int fd, Options options);
  // Abandons the file unless finish() was called. Joins the thread, so it may block on the disk.
  ~FileWriter();
  // Cancels the write, even after finish(). The owner's resources are no longer used.
  void abandon();
  FileWriter(const FileWriter&) = delete;
  FileWriter& operator=(const FileWriter&) = delete;

  // Returns an empty chunk, recycled if possible.
  std::unique_ptr<Chunk> take_chunk();
  void push(std::unique_ptr<Chunk> chunk);
  // True if the queue is full and producers should pause. Options::notify is then called once there is room.
  [[nodiscard]] bool crowded();
  // The same test as crowded(), but without a lock and without requesting Options::notify.
  [[nodiscard]] bool full() const { return waiting_bytes_.load(std::memory_order_relaxed) > read_ahead_; }
  // Blocks until the queue is no longer full.
  void wait_for_room();
  // Ends the input: the file is synced and closed, then done() becomes true. Idempotent.
  void finish();
  // Records the first error, after which nothing is written. Returns false.
  bool fail(const char* operation, int number = errno);
  [[nodiscard]] bool compresses() const { return options_.compress; }
  [[nodiscard]] bool done() const { return done_.load(std::memory_order_acquire); }
  // Blocks until done().
  void wait();

  struct Error {
    const char* operation = nullptr;  // nullptr: none
    int number = 0;                   // errno
  };
  // The first error so far; final once done().
  [[nodiscard]] Error error();
  // Bytes in the file.
  [[nodiscard]] uint64_t written() const { return written_.load(std::memory_order_relaxed); }

 private:
  void run();
  std::unique_ptr<Chunk> next();
  bool write_chunk(Chunk& chunk);
  bool write_bytes(Slice bytes);
  bool write_back();
  void close_file();

  const Options options_;
  const size_t read_ahead_;
  int fd_;
  // Used only by the writer's thread.
  ChunkCoder coder_;
  uint64_t synced_ = 0;

  std::mutex mutex_;
  std::condition_variable work_, progress_;
  std::deque<std::unique_ptr<Chunk>> waiting_;
  std::vector<std::unique_ptr<Chunk>> spare_;
  std::atomic<size_t> waiting_bytes_{0};
  bool ending_ = false, abandoned_ = false, was_backlogged_ = false;
  Error error_;
  std::atomic<uint64_t> written_{0};
  std::atomic<bool> done_{false};
  std::thread thread_;
};

}  // namespace kvasir
