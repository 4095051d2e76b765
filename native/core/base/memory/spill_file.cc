#include "base/memory/spill_file.h"

#include <fcntl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cerrno>

#include "base/system/scratch_file.h"
#include "base/system/sync_range.h"
#include "base/threads/background.h"

namespace kvasir {

std::shared_ptr<SpillFile> SpillFile::create(const std::string& directory, SnapshotMemory* memory) {
  const int fd = open_unnamed_file(directory);
  return fd < 0 ? nullptr : std::make_shared<SpillFile>(fd, memory);
}

// Closing frees the file's blocks and cached pages, which is too slow for the event loop.
SpillFile::~SpillFile() {
  run_on_disk_thread([fd = fd_] { ::close(fd); });
}

bool SpillFile::append(Slice data, size_t reserve) {
  struct statvfs disk{};
  if (!intact() || fstatvfs(fd_, &disk) != 0) return false;
  if (disk.f_bavail * disk.f_frsize < reserve + data.size) {
    errno = ENOSPC;
    return false;
  }
  if (!transfer_all(::pwrite, fd_, data.data, data.size, size())) return false;
  size_.add(data.size);
  return true;
}

bool SpillFile::read(uint64_t offset, size_t size, char* out) const {
  return transfer_all(::pread, fd_, out, size, offset) && intact();
}

// Returns false if a write-back has failed: a read could then succeed and return bytes that were never
// written. Linux reports that failure once, to a sync_file_range() wait on any range of the file. The range
// used here is past the end, so the call does not block.
bool SpillFile::intact() const {
  constexpr uint64_t kPastTheEnd = uint64_t{1} << 62;
  const std::lock_guard lock(mutex_);
  if (error_ == 0 && !sync_range(fd_, kPastTheEnd, 1, SYNC_FILE_RANGE_WAIT_BEFORE)) error_ = errno;
  if (error_ != 0) errno = error_;
  return error_ == 0;
}

}  // namespace kvasir
