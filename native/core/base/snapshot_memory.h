// The memory budget that all snapshots of one server share (snapshot-memory-limit), and the temporary files
// that hold the data beyond it. docs/internals/snapshots.md describes the policy.
//
// Thread-safe: file writers and the background thread release what the event loop has charged.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>

#include "base/slice.h"

namespace kvasir {

class SpillFile;

// Bytes in a spill file. A file disappears with its last extent.
class SpillExtent {
 public:
  SpillExtent() = default;
  SpillExtent(std::shared_ptr<SpillFile> file, uint64_t offset, size_t size)
      : file_(std::move(file)), offset_(offset), size_(size) {}

  explicit operator bool() const { return file_ != nullptr; }
  [[nodiscard]] size_t size() const { return size_; }
  // Returns false, with errno set, if the file cannot be read.
  [[nodiscard]] bool read(size_t offset, size_t size, char* out) const;

 private:
  std::shared_ptr<SpillFile> file_;
  uint64_t offset_ = 0;
  size_t size_ = 0;
};

class SnapshotMemory : public std::enable_shared_from_this<SnapshotMemory> {
 public:
  enum class Account : uint8_t {
    kBuffers,   // copies and deleted strings; not part of used_memory
    kRetained,  // deleted collections and side tables; part of used_memory
    kFlushed,   // flushed databases; part of used_memory
    kSpilled,   // on disk
  };

  [[nodiscard]] size_t bytes(Account account) const { return accounts_[static_cast<size_t>(account)]; }
  // The memory that counts against the limit.
  [[nodiscard]] size_t used() const { return bytes(Account::kBuffers) + bytes(Account::kRetained); }
  // The part of used_memory that must not cause eviction.
  [[nodiscard]] size_t exempt() const { return bytes(Account::kRetained) + bytes(Account::kFlushed); }
  [[nodiscard]] size_t peak() const { return peak_; }
  size_t reset_peak() { return peak_.exchange(0); }

  void set_limit(size_t bytes) { limit_ = bytes; }
  // Whether a new buffer may stay in memory. Half of the limit is for buffers, which can be spilled at once.
  // A quarter is for the data that a snapshot's consumer reads ahead, and the last quarter for values that
  // must be serialized before they can be spilled.
  [[nodiscard]] bool buffer_fits(size_t size) const { return used() + size <= limit_ / 2; }
  [[nodiscard]] size_t read_ahead_limit() const { return limit_ / 4; }
  // True if the limit is exceeded and spilling can help.
  [[nodiscard]] bool should_spill() const { return used() > limit_ && can_spill(); }

  // Sets the directory for spill files. If it is empty, nothing is ever spilled.
  void set_directory(std::string directory);
  // Returns an empty extent if the bytes have to stay in memory.
  SpillExtent spill(Slice data);
  // The errno of the last spill that failed since the previous call, or 0.
  int take_spill_error() { return spill_error_.exchange(0); }

 private:
  friend class SnapshotCharge;
  [[nodiscard]] bool can_spill() const;
  void adjust(Account account, size_t from, size_t to);

  std::atomic<size_t> accounts_[4] = {};
  std::atomic<size_t> peak_{0};
  std::atomic<size_t> limit_{size_t{32} << 20};
  std::atomic<uint64_t> spill_from_us_{UINT64_MAX};  // monotonic time; in the future after a failure
  std::atomic<int> spill_error_{0};
  std::mutex mutex_;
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
  SnapshotCopy(Slice contents, SnapshotMemory* memory);

  [[nodiscard]] size_t size() const { return spilled_ ? spilled_.size() : bytes_.size(); }
  // Returns false, with errno set, if the spill file cannot be read.
  [[nodiscard]] bool read(size_t offset, size_t size, char* out) const;

 private:
  std::string bytes_;
  SpillExtent spilled_;
  SnapshotCharge charge_;
};

}  // namespace kvasir
