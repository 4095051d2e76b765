#include "base/snapshot_memory.h"

#include <fcntl.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "base/alloc.h"
#include "base/background.h"
#include "base/clock.h"
#include "base/sync_range.h"

namespace kvasir {

namespace {

// Disk space is freed only a whole file at a time. The file size grows with the total spilled, which keeps
// the number of files small.
constexpr size_t kMinSpillFileBytes = size_t{32} << 20;
constexpr size_t kSpillFileShare = 8;
constexpr uint64_t kSpillRetryUs = 5'000'000;

// The file has no name, so a crash leaves nothing behind.
int open_unnamed_file(const std::string& directory) {
  int fd = ::open(directory.c_str(), O_TMPFILE | O_RDWR | O_CLOEXEC, 0600);
  if (fd >= 0 || (errno != EOPNOTSUPP && errno != EISDIR)) return fd;
  std::string path = directory + "/temp-spill-XXXXXX";
  fd = mkostemp(path.data(), O_CLOEXEC);
  if (fd >= 0) ::unlink(path.c_str());
  return fd;
}

// Repeats pread or pwrite until all bytes are transferred.
template <class Transfer, class Byte>
bool transfer_all(Transfer transfer, int fd, Byte* data, size_t size, uint64_t offset) {
  for (size_t done = 0; done < size;) {
    const ssize_t n = transfer(fd, data + done, size - done, static_cast<off_t>(offset + done));
    if (n < 0 && errno == EINTR) continue;
    if (n == 0) errno = EIO;
    if (n <= 0) return false;
    done += static_cast<size_t>(n);
  }
  return true;
}

}  // namespace

class SpillFile {
 public:
  SpillFile(int fd, SnapshotMemory* memory) : fd_(fd), size_(memory, SnapshotMemory::Account::kSpilled) {}
  // Closing frees the file's blocks and cached pages, which is too slow for the event loop.
  ~SpillFile() {
    run_on_disk_thread([fd = fd_] { ::close(fd); });
  }
  SpillFile(const SpillFile&) = delete;
  SpillFile& operator=(const SpillFile&) = delete;

  [[nodiscard]] size_t size() const { return size_.bytes(); }
  // Fails with ENOSPC unless the file system keeps `reserve` bytes free.
  bool append(Slice data, size_t reserve) {
    struct statvfs disk {};
    if (!intact() || fstatvfs(fd_, &disk) != 0) return false;
    if (disk.f_bavail * disk.f_frsize < reserve + data.size) {
      errno = ENOSPC;
      return false;
    }
    if (!transfer_all(::pwrite, fd_, data.data, data.size, size())) return false;
    size_.add(data.size);
    return true;
  }
  bool read(uint64_t offset, size_t size, char* out) const {
    return transfer_all(::pread, fd_, out, size, offset) && intact();
  }

 private:
  // Returns false if a write-back has failed: a read could then succeed and return bytes that were never
  // written. Linux reports that failure once, to a sync_file_range() wait on any range of the file. The range
  // used here is past the end, so the call does not block.
  bool intact() const {
    constexpr uint64_t kPastTheEnd = uint64_t{1} << 62;
    const std::lock_guard lock(mutex_);
    if (error_ == 0 && !sync_range(fd_, kPastTheEnd, 1, SYNC_FILE_RANGE_WAIT_BEFORE)) error_ = errno;
    if (error_ != 0) errno = error_;
    return error_ == 0;
  }

  const int fd_;
  SnapshotCharge size_;
  mutable std::mutex mutex_;
  mutable int error_ = 0;  // errno of a failed write-back
};

bool SpillExtent::read(size_t offset, size_t size, char* out) const {
  return file_->read(offset_ + offset, size, out);
}

void SnapshotMemory::set_directory(std::string directory) {
  const std::lock_guard lock(mutex_);
  directory_ = std::move(directory);
  spill_from_us_ = directory_.empty() ? UINT64_MAX : 0;
  file_.reset();
}

bool SnapshotMemory::can_spill() const { return mono_us() >= spill_from_us_; }

SpillExtent SnapshotMemory::spill(Slice data) {
  if (!can_spill()) return {};
  const std::lock_guard lock(mutex_);
  std::shared_ptr<SpillFile> file = file_.lock();
  const size_t full = std::max(kMinSpillFileBytes, bytes(Account::kSpilled) / kSpillFileShare);
  if (file == nullptr || file->size() >= full) {
    file.reset();
    if (const int fd = open_unnamed_file(directory_); fd >= 0) {
      file_ = file = std::make_shared<SpillFile>(fd, this);
    }
  }
  // Saves and the AOF have priority on the disk. So leave room for a copy of the data set, and spill to at
  // most a quarter of the remaining space.
  const size_t reserve = mem_used() + 3 * (bytes(Account::kSpilled) + data.size);
  if (file != nullptr && file->append(data, reserve)) return {file, file->size() - data.size, data.size};
  spill_error_ = errno;
  file_.reset();
  spill_from_us_ = mono_us() + kSpillRetryUs;
  return {};
}

void SnapshotMemory::adjust(Account account, size_t from, size_t to) {
  accounts_[static_cast<size_t>(account)] += to - from;  // wraps around for a decrease
  if (to > from && used() > peak_) peak_ = used();
}

SnapshotCharge::SnapshotCharge(SnapshotMemory* memory, Account account, size_t bytes)
    : memory_(memory == nullptr ? nullptr : memory->weak_from_this().lock()), account_(account) {
  set(bytes);
}

SnapshotCharge& SnapshotCharge::operator=(SnapshotCharge&& other) noexcept {
  set(0);
  memory_ = std::move(other.memory_);
  bytes_ = std::exchange(other.bytes_, 0);
  account_ = other.account_;
  return *this;
}

SnapshotCopy::SnapshotCopy(Slice contents, SnapshotMemory* memory) {
  if (memory != nullptr && !memory->buffer_fits(contents.size)) spilled_ = memory->spill(contents);
  if (!spilled_) bytes_ = contents.str();
  charge_ = SnapshotCharge(memory, SnapshotCharge::Account::kBuffers, sizeof(SnapshotCopy) + bytes_.size());
}

bool SnapshotCopy::read(size_t offset, size_t size, char* out) const {
  if (spilled_) return spilled_.read(offset, size, out);
  memcpy(out, bytes_.data() + offset, size);
  return true;
}

}  // namespace kvasir
