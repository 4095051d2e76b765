#include "persist/journal/journal_writer.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <utility>

#include "base/hashing/crc64.h"
#include "base/system/clock.h"

namespace kvasir {

namespace {
constexpr uint64_t kJournalSyncEveryMs = 1000;
}  // namespace

// ------------------------------------------------------------------ segments

void JournalWriter::begin_segment(SegmentFile::Options options, int db) {
  CHECK(queue_.empty());
  if (!active()) {
    reader_ = std::make_unique<ReplicationLog::Reader>(log_);
    written_ = synced_ = end();
    failure_ = Failure::kNone;
    has_unreported_failure_ = false;
    position_ = BatchPosition{.id = {}, .db = db};
    listener_->journal_position(&position_);
    recorded_position_ = position_;
  }
  seed_ = segment_seed(options.id);
  segment_ = std::make_shared<SegmentFile>(std::move(options));
  size_ = 0;
  // Makes the segment begin with a SELECT.
  queue_ = {};
}

void JournalWriter::end_segment(bool is_unlogged) {
  if (active()) (void)(is_unlogged ? write_batch(std::nullopt) : write_due_batch());
}

void JournalWriter::set_deferred(bool is_deferred) {
  is_deferred_ = is_deferred;
  // The loaded files have this position, so it needs no batch of its own.
  listener_->journal_position(&position_);
  recorded_position_ = position_;
}

void JournalWriter::stop() {
  if (active() && !is_deferred_ && write_due_batch() && wait_for_thread()) (void)start_sync(mono_us() / 1000);
  discard();
}

void JournalWriter::discard() {
  if (!active()) return;
  thread_.reset();
  queue_ = {};
  reader_.reset();
  segment_.reset();
  unsynced_.clear();
  unwritten_bytes_ = 0;
  ignored_syncs_ += std::exchange(running_syncs_, 0);
  continues_snapshot = false;
  listener_->journal_written();
}

bool JournalWriter::fail(Failure failure, int error) {
  failure_ = failure;
  error_ = error;
  has_unreported_failure_ = true;
  discard();
  return false;
}

void JournalWriter::report() {
  if (!std::exchange(has_unreported_failure_, false) && size_ < report_at) return;
  report_at = UINT64_MAX;
  listener_->journal_report();
}

void JournalWriter::insert(int db, std::span<const Slice> argv) {
  DCHECK(active());
  queue_.add_command(db, argv);
  inserts_++;
}

// ------------------------------------------------------------------ writing

void JournalWriter::flush(uint64_t now_ms) {
  if (!active() || is_deferred_) return;
  const bool is_working =
      collect_syncs(false) && (!is_behind() || take_progress(thread_.progress())) && write_due_batch();
  if (is_working && running_syncs_ == 0) {
    if (unsynced_.empty()) {
      // The log may have advanced over bytes that do not belong in the journal.
      synced_ = written_;
    } else if (now_ms - last_sync_ms_ >= kJournalSyncEveryMs) {
      (void)start_sync(now_ms);
    }
  }
  report();
}

void JournalWriter::finish_writes() {
  (void)wait_for_thread();
  report();
}

bool JournalWriter::write_due_batch() {
  listener_->journal_position(&position_);
  if (!queue_.empty() || position_ != recorded_position_) return write_batch(position_);
  reader_->consume(reader_->pending());
  if (!is_behind()) written_ = end();
  return true;
}

bool JournalWriter::write_batch(const std::optional<BatchPosition>& position) {
  position_line_.clear();
  if (position) write_batch_position(&position_line_, *position);
  recorded_position_ = position;
  const uint64_t crc = queue_.checksum(crc64(seed_, position_line_.data(), position_line_.size()), *reader_);
  prefix_.clear();
  if (size_ == 0) prefix_ = segment_->options.header;
  write_batch_header(&prefix_, seed_, position_line_.size() + queue_.size(), crc);
  prefix_ += position_line_;
  if (unsynced_.empty() || unsynced_.back().file != segment_) unsynced_.push_back({segment_, size_ == 0});
  const uint64_t bytes = prefix_.size() + queue_.size();
  size_ += bytes;
  if (is_behind() || running_syncs_ > 0 || saving) {
    thread_.submit(segment_, end(), [this](std::string* out) {
      *out += prefix_;
      queue_.copy_to(out, *reader_);
    });
    unwritten_bytes_ += bytes;
  } else if (!write_directly()) {
    return false;
  }
  queue_.consume(queue_.size());
  reader_->consume(reader_->pending());
  // A reply can wait only for an offset of the log, which an inserted command does not have.
  return (unwritten_bytes_ <= kMaxUnwrittenBytes && written_.inserts == inserts_) || wait_for_thread();
}

bool JournalWriter::write_directly() {
  const uint64_t began_us = mono_us();
  int error = segment_->open();
  if (error == 0) error = queue_.write(segment_->fd(), *reader_, prefix_).error;
  if (error != 0) return fail(Failure::kWrite, error);
  if (mono_us() - began_us >= kSlowWriteMs * 1000) return fail(Failure::kSlow, 0);
  written_ = end();
  return true;
}

bool JournalWriter::take_progress(const BatchThread::Progress& progress) {
  if (progress.error != 0) return fail(Failure::kWrite, progress.error);
  if (progress.writing_since_ms != 0 && mono_us() / 1000 - progress.writing_since_ms >= kSlowWriteMs)
    return fail(Failure::kSlow, 0);
  if (progress.unwritten_bytes == unwritten_bytes_) return true;
  unwritten_bytes_ = progress.unwritten_bytes;
  written_ = progress.written;
  listener_->journal_written();
  return true;
}

// ------------------------------------------------------------------ syncing

bool JournalWriter::flush_and_sync() {
  const bool is_synced = active() && write_due_batch() && wait_for_thread() && collect_syncs(true) &&
                         start_sync(mono_us() / 1000) && collect_syncs(true);
  report();
  return is_synced;
}

// Takes `fd`, or the failure to open it.
bool JournalWriter::submit_sync(int fd) {
  if (fd < 0) return fail(Failure::kSync, errno);
  sync_thread_.submit(fd, true);
  running_syncs_++;
  return true;
}

bool JournalWriter::start_sync(uint64_t now_ms) {
  if (!is_behind() && !saving) thread_.trim();
  last_sync_ms_ = now_ms;
  syncing_ = written_;
  for (Unsynced& segment : unsynced_) {
    // The thread creates the file later, so `syncing_` covers none of it.
    if (segment.file->fd() < 0) continue;
    if (!submit_sync(fcntl(segment.file->fd(), F_DUPFD_CLOEXEC, 0))) return false;
    if (!std::exchange(segment.has_new_name, false)) continue;
    if (!submit_sync(::open(segment.file->options.directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC)))
      return false;
  }
  if (!is_behind()) {
    unsynced_.clear();
  } else if (segment_->fd() >= 0 && size_ > unwritten_bytes_) {
    // The thread has reached the present segment, so it has completed the earlier ones.
    std::erase_if(unsynced_, [this](const Unsynced& segment) { return segment.file != segment_; });
  }
  return true;
}

bool JournalWriter::collect_syncs(bool wait) {
  while (running_syncs_ > 0) {
    const std::optional<int> error = sync_thread_.take_result(wait);
    if (!error) return true;
    if (ignored_syncs_ > 0) {
      ignored_syncs_--;
      continue;
    }
    running_syncs_--;
    // Some file systems cannot sync a directory.
    if (*error != 0 && *error != EINVAL && *error != EBADF) return fail(Failure::kSync, *error);
    if (running_syncs_ > 0) continue;
    if (segment_->is_deleted()) return fail(Failure::kDeleted, 0);
    synced_ = syncing_;
  }
  return true;
}

}  // namespace kvasir
