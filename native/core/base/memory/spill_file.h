// An unnamed temporary file for snapshot data beyond the memory budget (snapshot_memory.h). Its functions
// block on the disk, so the event loop may only destroy it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>

#include "base/memory/snapshot_memory.h"
#include "base/strings/slice.h"

namespace kvasir {

// Every failure sets errno.
class SpillFile {
 public:
  // Returns nullptr on failure.
  static std::shared_ptr<SpillFile> create(const std::string& directory, SnapshotMemory* memory);
  SpillFile(int fd, SnapshotMemory* memory) : fd_(fd), size_(memory, SnapshotMemory::Account::kSpilled) {}
  ~SpillFile();
  SpillFile(const SpillFile&) = delete;
  SpillFile& operator=(const SpillFile&) = delete;

  [[nodiscard]] size_t size() const { return size_.bytes(); }
  // Fails with ENOSPC unless the file system keeps `reserve` bytes free. Only one thread may append.
  bool append(Slice data, size_t reserve);
  bool read(uint64_t offset, size_t size, char* out) const;

 private:
  bool intact() const;

  const int fd_;
  SnapshotCharge size_;
  mutable std::mutex mutex_;
  mutable int error_ = 0;  // errno of a failed write-back
};

}  // namespace kvasir
