// The memory budget that all snapshots of one server share (snapshot-memory-limit), and the temporary files
// that hold the data beyond it. docs/internals/snapshots.md describes the policy.
//
// Thread-safe: file writers and the background thread release what the event loop has charged.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>

#include "base/strings/slice.h"

namespace kvasir {

class SpillFile;
struct SpillBlock;

// Bytes in a spill file, or queued for one. They stay in memory if the write fails. A file disappears with
// its last extent.
class SpillExtent {
 public:
  SpillExtent() = default;
  SpillExtent(std::shared_ptr<SpillBlock> block, size_t size) : block_(std::move(block)), size_(size) {}

  explicit operator bool() const { return block_ != nullptr; }
  [[nodiscard]] size_t size() const { return size_; }
  // For the event loop: has the spill thread bring the bytes back into memory. True once read() will not
  // block.
  bool fetch() const;
  // May block on the disk. Returns false, with errno set, if the file cannot be read.
  [[nodiscard]] bool read(size_t offset, size_t size, char* out) const;

 private:
  std::shared_ptr<SpillBlock> block_;
  size_t size_ = 0;
};

class SnapshotMemory : public std::enable_shared_from_this<SnapshotMemory> {
 public:
  enum class Account : uint8_t {
    kBuffers,   // copies and deleted strings; not part of used_memory
    kRetained,  // deleted keys and side tables; part of used_memory
    kFlushed,   // flushed databases; part of used_memory
    kQueued,    // waiting for the spill thread; not part of used_memory
    kSpilled,   // on disk
  };

  [[nodiscard]] size_t bytes(Account account) const { return accounts_[static_cast<size_t>(account)]; }
  // The memory that counts against the limit.
  [[nodiscard]] size_t used() const { return unqueued() + bytes(Account::kQueued); }
  // The memory outside used_memory.
  [[nodiscard]] size_t copies() const { return bytes(Account::kBuffers) + bytes(Account::kQueued); }
  // The part of used_memory that must not cause eviction.
  [[nodiscard]] size_t exempt() const { return bytes(Account::kRetained) + bytes(Account::kFlushed); }
  [[nodiscard]] size_t peak() const { return peak_; }
  size_t reset_peak() { return peak_.exchange(0); }

  void set_limit(size_t bytes) { limit_ = bytes; }
  // Whether a new buffer may stay in memory. Half of the limit is for buffers, which can be spilled at once.
  // A quarter is for the data that a snapshot's consumer reads ahead, and the last quarter for the spill
  // queue.
  [[nodiscard]] bool buffer_fits(size_t size) const { return unqueued() + size <= limit_ / 2; }
  [[nodiscard]] size_t read_ahead_limit() const { return limit_ / 4; }
  // True if the limit is exceeded and spilling can help now.
  [[nodiscard]] bool should_spill() const { return unqueued() > limit_ && has_queue_room() && can_spill(); }
  // Whether background work may add to the spill queue. Writes always may.
  [[nodiscard]] bool has_queue_room() const { return bytes(Account::kQueued) <= limit_ / 4; }
  // What snapshots may always add to the process. It covers a snapshot without writes.
  [[nodiscard]] size_t allowance() const { return limit_ / 2; }

  // Sets the directory for spill files. If it is empty, nothing is ever spilled.
  void set_directory(std::string directory);
  // Queues a copy for the spill thread, even if the queue is full. Returns an empty extent if the bytes have
  // to stay in memory.
  SpillExtent spill(Slice data);
  // The errno of the last spill that failed since the previous call, or 0.
  int take_spill_error() { return spill_error_.exchange(0); }

  // These three are for the event loop only. start_read() runs a job that reads spilled data on the spill
  // thread.
  void start_read(std::function<void()> read);
  // True once when all reads have ended.
  bool collect_reads();
  // When the last read was started, as mono_us(); 0 after collect_reads() has returned true.
  [[nodiscard]] uint64_t read_started_us() const { return read_started_us_; }

 private:
  friend class SnapshotCharge;
  [[nodiscard]] size_t unqueued() const { return bytes(Account::kBuffers) + bytes(Account::kRetained); }
  [[nodiscard]] bool can_spill() const;
  void adjust(Account account, size_t from, size_t to);
  // These two run on the spill thread. append() returns the file that now ends with the data, or nullptr.
  void write_block(const std::weak_ptr<SpillBlock>& weak, size_t data_set_bytes);
  std::shared_ptr<SpillFile> append(Slice data, size_t data_set_bytes);

  std::atomic<size_t> accounts_[static_cast<size_t>(Account::kSpilled) + 1] = {};
  std::atomic<size_t> peak_{0};
  std::atomic<size_t> limit_{size_t{32} << 20};
  std::atomic<uint64_t> spill_from_us_{UINT64_MAX};  // monotonic time; in the future after a failure
  std::atomic<int> spill_error_{0};
  std::atomic<size_t> pending_reads_{0};
  uint64_t read_started_us_ = 0;
  std::mutex mutex_;  // guards the next two; never held during I/O
  std::string directory_;
  std::weak_ptr<SpillFile> file_;  // the one being appended to
};

// Bytes on one account of the budget, released by the destructor. Without a budget it does nothing.
class SnapshotCharge {
 public:
  using Account = SnapshotMemory::Account;

  SnapshotCharge() = default;
  SnapshotCharge(SnapshotMemory* memory, Account account, size_t bytes = 0);
  ~SnapshotCharge() { set(0); }
  SnapshotCharge(SnapshotCharge&& other) noexcept { *this = std::move(other); }
  SnapshotCharge& operator=(SnapshotCharge&& other) noexcept;

  void set(size_t bytes) {
    if (bytes != bytes_ && memory_ != nullptr) memory_->adjust(account_, bytes_, bytes);
    bytes_ = bytes;
  }
  void add(size_t bytes) { set(bytes_ + bytes); }
  void subtract(size_t bytes) { set(bytes_ - bytes); }
  [[nodiscard]] size_t bytes() const { return bytes_; }
  [[nodiscard]] SnapshotMemory* memory() const { return memory_.get(); }

 private:
  std::shared_ptr<SnapshotMemory> memory_;
  size_t bytes_ = 0;
  Account account_ = Account::kBuffers;
};

// A copy of bytes that are about to change: in memory while the budget allows, else in a spill file.
class SnapshotCopy {
 public:
  SnapshotCopy() = default;
  // `memory` may be nullptr.
  SnapshotCopy(Slice contents, SnapshotMemory* memory, bool may_spill = true);

  [[nodiscard]] size_t size() const { return spilled_ ? spilled_.size() : bytes_.size(); }
  // See SpillExtent::fetch().
  bool fetch() const { return !spilled_ || spilled_.fetch(); }
  // Returns false, with errno set, if the spill file cannot be read.
  [[nodiscard]] bool read(size_t offset, size_t size, char* out) const;

 private:
  std::string bytes_;
  SpillExtent spilled_;
  SnapshotCharge charge_;
};

}  // namespace kvasir
