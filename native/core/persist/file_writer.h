// Writes chunks to a file on a thread of its own: it codes the strings that were left to it, keeps the file's
// CRC-64, writes, has the kernel bring the data to disk as it goes, and syncs at the end. The loop only
// serialises, and never waits for a disk unless it wants to.
//
// The first failure ends the work: what is pushed afterwards is thrown away, and error() says what failed.
// The file stays where it is, whatever happens: removing a half-written one is the owner's.
//
// Threads: all functions are the owner's, called from one thread, but for Options::notify, which the writer's
// thread calls.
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

#include "persist/chunk_coder.h"

namespace kvasir {

class FileWriter {
 public:
  // More than this need not wait.
  static constexpr size_t kMostWaiting = 8 * 1024 * 1024;

  struct Options {
    bool compress = true;
    bool checksum = true;
    bool sync_as_it_goes = true;  // rdb-save-incremental-fsync
    bool to_pipe = false;         // it is no file: there is nothing to sync
    bool keep_cache = false;      // what was written is not dropped from the page cache: it will soon be read
    std::vector<int> cpus;        // where the thread runs; none: where its owner may
    // The file at `path`, which is the one that is written, takes the place of the one at `install_as` when
    // it is synced. Empty: the owner does that.
    std::string path, install_as;
    // The budget that waiting chunks are charged to and spilled by; may be nullptr.
    SnapshotMemory* memory = nullptr;
    // Called when there is room again after crowded() was true, and when done.
    std::function<void()> notify;
  };
  // Takes the descriptor, which is at its beginning, and closes it when all is written.
  FileWriter(int fd, Options options);
  // Without finish(): gives up. Waits for the thread, which may be waiting for a disk.
  ~FileWriter();
  // Gives up, finish() or not: unless it is done, the file is installed nowhere. What it has of the owner's
  // is not used any more.
  void abandon();
  FileWriter(const FileWriter&) = delete;
  FileWriter& operator=(const FileWriter&) = delete;

  // An empty chunk, one that was used before if there is one.
  std::unique_ptr<Chunk> take_chunk();
  void push(std::unique_ptr<Chunk> chunk);
  // Enough is waiting: whoever can wait should.
  [[nodiscard]] bool crowded();
  // The same test without a lock, and without a later notify.
  [[nodiscard]] bool full() const { return waiting_bytes_.load(std::memory_order_relaxed) > read_ahead_; }
  // Waits until it is not.
  void wait_for_room();
  // Nothing more is coming: the file is synced and closed. done() follows. May be called again.
  void finish();
  // Records the first error, after which nothing is written or renamed. Returns false.
  bool fail(const char* operation, int number = errno);
  [[nodiscard]] bool compresses() const { return options_.compress; }
  [[nodiscard]] bool done() const { return done_.load(std::memory_order_acquire); }
  // Blocks until done().
  void wait();

  struct Error {
    const char* operation = nullptr;  // nullptr: none
    int number = 0;                   // errno
  };
  // Final once done(); before, what has failed so far.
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
  void install();
  bool take_place();

  const Options options_;
  const size_t read_ahead_;
  int fd_;
  // The thread's.
  ChunkCoder coder_;
  uint64_t synced_ = 0;

  std::mutex mutex_;
  std::condition_variable work_, progress_;
  std::deque<std::unique_ptr<Chunk>> waiting_;
  std::vector<std::unique_ptr<Chunk>> spare_;
  std::atomic<size_t> waiting_bytes_{0};
  bool ending_ = false, abandoned_ = false, was_crowded_ = false;
  Error error_;
  std::atomic<uint64_t> written_{0};
  std::atomic<bool> done_{false};
  std::thread thread_;
};

}  // namespace kvasir
