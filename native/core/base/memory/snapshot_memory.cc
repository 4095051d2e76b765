#include "base/memory/snapshot_memory.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "base/memory/alloc.h"
#include "base/memory/spill_file.h"
#include "base/system/clock.h"
#include "base/threads/background.h"
#include "base/tier/tier_file.h"

namespace kvasir {

namespace {

// Disk space is freed only a whole file at a time. The file size grows with the total spilled, which keeps
// the number of files small.
constexpr size_t kMinSpillFileBytes = size_t{32} << 20;
constexpr size_t kSpilledBytesPerFileByte = 8;
constexpr uint64_t kSpillRetryUs = 5'000'000;

}  // namespace

// The state of a SpillExtent. The spill thread holds only a weak pointer while it waits for the disk, so a
// cancelled snapshot releases its budget at once.
struct SpillBlock {
  using Account = SnapshotMemory::Account;

  void charge_as_buffer() {
    charge.set(0);
    charge =
        SnapshotCharge(charge.memory(), Account::kBuffers, sizeof(SpillBlock) + (bytes ? bytes->size() : 0));
  }

  std::mutex mutex;                          // never held during I/O
  std::shared_ptr<const std::string> bytes;  // nullptr: they are only in the file
  std::shared_ptr<SpillFile> file;           // `file` and `offset` are set once
  uint64_t offset = 0;
  bool fetched = false;  // the bytes stay in memory, or are being read back
  int error = 0;         // errno of reading them back
  SnapshotCharge charge;
};

bool SpillExtent::fetch() const {
  const std::lock_guard lock(block_->mutex);
  const bool requested = std::exchange(block_->fetched, true);
  if (block_->bytes != nullptr || block_->error != 0) return true;
  if (requested) return false;
  block_->charge.memory()->start_read(
      [weak = std::weak_ptr(block_), file = block_->file, offset = block_->offset, size = size_] {
        auto bytes = std::make_shared<std::string>(size, '\0');
        const int error = file->read(offset, size, bytes->data()) ? 0 : errno;
        const std::shared_ptr<SpillBlock> block = weak.lock();
        if (block == nullptr) return;
        const std::lock_guard storing(block->mutex);
        block->error = error;
        if (error == 0) block->bytes = std::move(bytes);
        block->charge_as_buffer();
      });
  return false;
}

bool SpillExtent::read(size_t offset, size_t size, char* out) const {
  std::unique_lock lock(block_->mutex);
  const std::shared_ptr<const std::string> bytes = block_->bytes;
  const int error = block_->error;
  lock.unlock();
  if (error != 0) {
    errno = error;
    return false;
  }
  if (bytes == nullptr) return block_->file->read(block_->offset + offset, size, out);
  memcpy(out, bytes->data() + offset, size);
  return true;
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
  auto block = std::make_shared<SpillBlock>();
  block->bytes = std::make_shared<const std::string>(data.data, data.size);
  block->charge = SnapshotCharge(this, Account::kQueued, data.size);
  // Destructors get here, and shared_from_this() could throw.
  run_on_spill_thread(
      [self = weak_from_this().lock(), weak = std::weak_ptr(block),
       data_set = mem_used() + TierFile::current_cold_bytes() +
                  MemoryAccount::current().compressed_away_bytes()] { self->write_block(weak, data_set); });
  return {std::move(block), data.size};
}

void SnapshotMemory::write_block(const std::weak_ptr<SpillBlock>& weak, size_t data_set_bytes) {
  std::shared_ptr<const std::string> data;
  if (const std::shared_ptr<SpillBlock> queued = weak.lock()) {
    const std::lock_guard lock(queued->mutex);
    if (!queued->fetched) data = queued->bytes;
  }
  std::shared_ptr<SpillFile> file = data != nullptr && can_spill() ? append(*data, data_set_bytes) : nullptr;
  const std::shared_ptr<SpillBlock> block = weak.lock();
  if (block == nullptr) return;
  const std::lock_guard lock(block->mutex);
  if (file != nullptr && !block->fetched) {
    block->offset = file->size() - data->size();
    block->file = std::move(file);
    block->bytes.reset();
  }
  block->charge_as_buffer();
}

std::shared_ptr<SpillFile> SnapshotMemory::append(Slice data, size_t data_set_bytes) {
  std::unique_lock lock(mutex_);
  std::shared_ptr<SpillFile> file = file_.lock();
  const std::string directory = directory_;
  lock.unlock();
  const size_t full = std::max(kMinSpillFileBytes, bytes(Account::kSpilled) / kSpilledBytesPerFileByte);
  if (file == nullptr || file->size() >= full) {
    file.reset();
    file = SpillFile::create(directory, this);
  }
  // Saves and the AOF have priority on the disk, so room stays for a copy of the data set. Spilled bytes
  // count as such room, because they are freed as the copy is written, except for the file that is being
  // read.
  const size_t unspilled = data_set_bytes - std::min(data_set_bytes, bytes(Account::kSpilled));
  const size_t reserve = unspilled + full;
  if (file == nullptr || !file->append(data, reserve)) {
    spill_error_ = errno;
    file.reset();
  }
  lock.lock();
  if (directory != directory_) return file;
  file_ = file;
  if (file == nullptr) spill_from_us_ = mono_us() + kSpillRetryUs;
  return file;
}

void SnapshotMemory::start_read(std::function<void()> read) {
  pending_reads_++;
  read_started_us_ = mono_us();
  auto job = [self = shared_from_this(), read = std::move(read)] {
    read();
    self->pending_reads_--;
  };
  run_on_spill_thread(std::move(job), /*ahead=*/true);
}

bool SnapshotMemory::collect_reads() {
  return pending_reads_ == 0 && std::exchange(read_started_us_, 0) != 0;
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

SnapshotCopy::SnapshotCopy(Slice contents, SnapshotMemory* memory, bool may_spill) {
  if (may_spill && memory != nullptr && !memory->buffer_fits(contents.size))
    spilled_ = memory->spill(contents);
  if (!spilled_) bytes_ = contents.str();
  charge_ = SnapshotCharge(memory, SnapshotCharge::Account::kBuffers, sizeof(SnapshotCopy) + bytes_.size());
}

bool SnapshotCopy::read(size_t offset, size_t size, char* out) const {
  if (spilled_) return spilled_.read(offset, size, out);
  memcpy(out, bytes_.data() + offset, size);
  return true;
}

}  // namespace kvasir
