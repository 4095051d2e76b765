#include "base/tier/tier_file.h"

#include <sys/syscall.h>
#include <sys/uio.h>

#include <algorithm>
#include <cinttypes>
#include <span>

#include "base/hashing/xxh3.h"
#include "base/system/clock.h"
#include "base/system/scratch_file.h"
#include "base/system/sync_range.h"

namespace kvasir {

namespace {

constexpr size_t kTierPageBytes = 4096, kTierWriteBytes = 256 * 1024, kTierBlockBytes = 64 * 1024;
constexpr size_t kCleaningRegions = 2, kUnsyncedRegions = 4;
constexpr long kReadWithoutWaiting = 8;  // RWF_NOWAIT, which not every C library declares

size_t record_bytes(size_t value) { return value + sizeof(uint32_t); }

class WaitTimer {
 public:
  explicit WaitTimer(uint64_t* total_us) : total_us_(*total_us) {}
  ~WaitTimer() { total_us_ += mono_us() - began_us_; }
  WaitTimer(const WaitTimer&) = delete;
  WaitTimer& operator=(const WaitTimer&) = delete;

 private:
  uint64_t& total_us_;
  const uint64_t began_us_ = mono_us();
};

// On btrfs each write would otherwise need new space. It works only on an empty file, and other file systems
// refuse it.
void disable_copy_on_write(int fd) {
  // FS_IOC_GETFLAGS, FS_IOC_SETFLAGS and FS_NOCOW_FL, for which musl has no header.
  constexpr long kGetFlags = 0x80086601, kSetFlags = 0x40086602, kNoCopyOnWrite = 0x00800000;
  long flags = 0;
  if (syscall(SYS_ioctl, long{fd}, kGetFlags, &flags) != 0) return;
  flags |= kNoCopyOnWrite;
  syscall(SYS_ioctl, long{fd}, kSetFlags, &flags);
}

long read_without_waiting(int fd, std::span<char> out, uint64_t offset) {
  const iovec into{out.data(), out.size()};
  return syscall(SYS_preadv2, long{fd}, &into, 1L, offset, 0L, kReadWithoutWaiting);
}

[[noreturn]] void stop_for_lost_records(const char* problem, uint64_t offset) {
  report_crash_cause("The file in tier-dir has lost data at offset %" PRIu64
                     ": %s. The server stops without saving. Check that disk before you restart it.",
                     offset, problem);
  _exit(1);
}

}  // namespace

std::shared_ptr<TierFile> TierFile::create(const std::string& directory, uint64_t size) {
  const int fd = open_unnamed_file(directory);
  if (fd < 0) return nullptr;
  disable_copy_on_write(fd);
  if (fallocate(fd, 0, 0, static_cast<off_t>(size)) != 0) {
    const int error = errno;
    ::close(fd);
    errno = error;
    return nullptr;
  }
  posix_fadvise(fd, 0, 0, POSIX_FADV_RANDOM);
  return std::make_shared<TierFile>(fd, size / kRegionBytes);
}

TierFile::TierFile(int fd, size_t regions) : fd_(fd), regions_(regions), tail_(kRegionBytes) {
  CHECK(regions > kCleaningRegions);
  open_region();
}

TierFile::~TierFile() { ::close(fd_); }

bool TierFile::can_probe_cache() const {
  char byte[1];
  return read_without_waiting(fd_, byte, 0) >= 0 || errno == EAGAIN;
}

// Covers the offset and the generation, so that a misplaced or stale block does not pass.
uint32_t TierFile::checksum(Slice value, uint64_t offset) const {
  const uint64_t place = offset ^ uint64_t{regions_[offset / kRegionBytes].generation} << 42;
  return static_cast<uint32_t>((xxh3::hash(value) ^ place * 0x9e3779b97f4a7c15U) >> 32);
}

// ------------------------------------------------------------------ writing

bool TierFile::has_free_region(Purpose purpose) const {
  return used_regions_ + (purpose == Purpose::kClean ? 0 : kCleaningRegions) < regions_.size();
}

bool TierFile::needs_removed_room() const {
  constexpr size_t kMinFreePercent = 12;  // half of what the cleaning aims at
  return removed_bytes > 0 &&
         used_regions_ + kCleaningRegions + regions_.size() * kMinFreePercent / 100 >= regions_.size();
}

bool TierFile::append(Slice value, Purpose purpose, ColdRef* out) {
  CHECK(value.size <= ColdRef::kMaxSize);
  if (write_error_ != 0) return false;
  const size_t size = record_bytes(value.size);
  if (regions_[open_].filled_bytes + size > kRegionBytes) {
    if (!has_free_region(purpose) || !close_region()) return false;
    open_region();
  } else if (purpose == Purpose::kMove && used_regions_ + kCleaningRegions > regions_.size()) {
    return false;
  }
  Region& region = regions_[open_];
  *out = ColdRef::at(open_ * kRegionBytes + region.filled_bytes, value.size);
  const uint32_t sum = checksum(value, out->offset());
  memcpy(std::copy_n(value.data, value.size, &tail_[region.filled_bytes]), &sum, sizeof sum);
  region.filled_bytes += size;
  region.live_bytes += size;
  cold_keys_++;
  cold_bytes_ += value.size;
  if (region.filled_bytes - tail_written_ >= kTierWriteBytes) write_tail();
  return true;
}

void TierFile::open_region() {
  while (regions_[open_].live_bytes != 0) open_ = (open_ + 1) % regions_.size();
  Region& region = regions_[open_];
  used_regions_++;
  region.live_bytes = 1;
  region.filled_bytes = 0;
  region.generation++;
  region.is_marked = false;
  tail_written_ = 0;
}

// Waiting for an earlier region bounds the dirty pages, and reports the errors of their write-back.
bool TierFile::close_region() {
  if (!write_tail(true)) return false;
  subtract_live(open_, 1);
  unsynced_.push_back(open_);
  if (unsynced_.size() <= kUnsyncedRegions) return true;
  const WaitTimer timer(&stats.wait_us);
  const uint64_t offset = unsynced_.front() * kRegionBytes;
  unsynced_.pop_front();
  write_back(offset, kRegionBytes,
             SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE | SYNC_FILE_RANGE_WAIT_AFTER);
  posix_fadvise(fd_, static_cast<off_t>(offset), kRegionBytes, POSIX_FADV_DONTNEED);
  return true;
}

// Writes whole pages, because the kernel would read a page before it changes a part of it.
bool TierFile::write_tail(bool with_last_page) {
  const WaitTimer timer(&stats.wait_us);
  const size_t end = regions_[open_].filled_bytes + (with_last_page ? kTierPageBytes - 1 : 0);
  const size_t size = end / kTierPageBytes * kTierPageBytes - tail_written_;
  const uint64_t offset = open_ * kRegionBytes + tail_written_;
  write_error_ = transfer_all(::pwrite, fd_, tail_.data() + tail_written_, size, offset) ? 0 : errno;
  if (write_error_ != 0) return false;
  if (size != 0) write_back(offset, size, SYNC_FILE_RANGE_WRITE);
  tail_written_ += size;
  stats.written_bytes += size;
  return true;
}

void TierFile::write_back(uint64_t offset, size_t size, unsigned flags) const {
  if (!sync_range(fd_, offset, size, flags)) stop_for_lost_records(strerror(errno), offset);
}

void TierFile::subtract_live(size_t region, size_t bytes) {
  const uint32_t before = regions_[region].live_bytes.fetch_sub(bytes);
  CHECK(before >= bytes);
  if (before == bytes) used_regions_--;
}

void TierFile::release(ColdRef ref) {
  subtract_live(ref.offset() / kRegionBytes, record_bytes(ref.size()));
  cold_keys_--;
  cold_bytes_ -= ref.size();
}

void TierFile::mark_for_cleaning() {
  for (Region& region : regions_) region.is_marked = false;
  const size_t wanted = std::max(regions_.size() / 4, kCleaningRegions + 3) * kRegionBytes;
  size_t free = (regions_.size() - used_regions_) * kRegionBytes;
  if (free >= wanted) return;
  std::vector<std::pair<size_t, Region*>> by_live_bytes;
  for (Region& region : regions_) {
    const size_t live = region.live_bytes;
    if (live != 0 && live + kRegionBytes / 8 <= region.filled_bytes && &region != &regions_[open_])
      by_live_bytes.emplace_back(live, &region);
  }
  std::ranges::sort(by_live_bytes);
  // No marked region may become empty before the end of the lap, so the copies must fit without them.
  constexpr size_t kCopiesPercent = 75;  // the rest is for new values
  size_t room = free * kCopiesPercent / 100 + kRegionBytes - regions_[open_].filled_bytes;
  for (const auto& [live, region] : by_live_bytes) {
    if (free >= wanted || live > room) break;
    region->is_marked = true;
    room -= live;
    free += kRegionBytes - live;
  }
}

// ------------------------------------------------------------------ reading

StrRef TierFile::read(ColdRef ref) {
  const size_t size = record_bytes(ref.size());
  StrRef value(StrBuf::create(ref.size(), size));
  if (is_in_tail(ref)) {
    memcpy(value->data(), &tail_[ref.offset() % kRegionBytes], size);
  } else if (const WaitTimer timer(&stats.wait_us);
             !transfer_all(::pread, fd_, value->data(), size, ref.offset())) {
    stop_for_lost_records(strerror(errno), ref.offset());
  }
  const uint32_t sum = checksum(value->slice(), ref.offset());
  if (memcmp(&sum, value->data() + ref.size(), sizeof sum) != 0)
    stop_for_lost_records("wrong checksum", ref.offset());
  stats.reads++;
  stats.read_bytes += ref.size();
  return value;
}

StrRef TierFile::load(ColdRef ref) {
  StrRef value = read(ref);
  release(ref);
  loaded_bytes_ += value->footprint();
  return value;
}

void TierFile::read_ahead(ColdRef ref) {
  const auto block = static_cast<uint8_t>(ref.offset() % kRegionBytes / kTierBlockBytes);
  if (is_in_tail(ref) || std::exchange(regions_[ref.offset() / kRegionBytes].hinted_block, block) == block)
    return;
  const WaitTimer timer(&stats.wait_us);
  const size_t blocks = 2 + 2 * ref.size() / kTierBlockBytes;
  posix_fadvise(fd_, static_cast<off_t>(ref.offset() / kTierBlockBytes * kTierBlockBytes),
                static_cast<off_t>(blocks * kTierBlockBytes), POSIX_FADV_WILLNEED);
}

bool TierFile::prefetch(ColdRef ref) {
  if (is_in_tail(ref)) return false;
  const WaitTimer timer(&stats.wait_us);
  const size_t size = record_bytes(ref.size());
  if (probed_.size() < size) probed_.resize(size);
  const long got = read_without_waiting(fd_, {probed_.data(), size}, ref.offset());
  if (got == static_cast<long>(size)) return false;
  const bool is_missing = got >= 0 || errno == EAGAIN;
  posix_fadvise(fd_, static_cast<off_t>(ref.offset()), static_cast<off_t>(size), POSIX_FADV_WILLNEED);
  return is_missing;
}

void TierFile::await(ColdRef ref, std::vector<char>* scratch) const {
  scratch->resize(record_bytes(ref.size()));
  transfer_all(::pread, fd_, scratch->data(), scratch->size(), ref.offset());
}

}  // namespace kvasir
