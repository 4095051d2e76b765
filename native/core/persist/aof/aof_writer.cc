#include "persist/aof/aof_writer.h"

#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "base/system/clock.h"

namespace kvasir {

namespace {

constexpr uint64_t kSyncEveryMs = 1000;
constexpr uint64_t kLongestPostponementMs = 2000;
constexpr uint64_t kErrorLogEveryMs = 30 * 1000;

AofWriter::Position later_position(AofWriter::Position a, AofWriter::Position b) {
  return {std::max(a.offset, b.offset), std::max(a.inserts, b.inserts)};
}

}  // namespace

AofWriter::~AofWriter() { discard(); }

void AofWriter::set_policy(FsyncPolicy policy) {
  // A running fsync is handled under the policy that was set when it began.
  if (policy == FsyncPolicy::kAlways) collect_syncs(true);
  policy_ = policy;
}

// ------------------------------------------------------------------ files

void AofWriter::open(int fd, uint64_t size, uint64_t now_ms) {
  CHECK(fd >= 0);
  const uint64_t number = current_.number + 1;
  collect_syncs(false);
  if (!active()) {
    reader_ = std::make_unique<ReplicationLog::Reader>(log_);
    written_ = end();
    first_needed_ = number;
  } else if (current_.queue.empty()) {
    retire(current_);
  } else {
    note_offset();
    unfinished_.push_back(std::move(current_));
  }
  current_ = {.fd = fd, .number = number, .size = size, .dirty = false, .begin = end(), .queue = {}};
  noted_second_ = 0;
  last_sync_ms_ = now_ms;
}

void AofWriter::mark_loadable() {
  CHECK(active());
  first_needed_ = current_.number;
  for (const Increment& replaced : std::exchange(unfinished_, {})) retire(replaced);
  set_written(later_position(written_, current_.begin));
  synced_ = later_position(synced_, current_.begin);
  loadable_ = true;
  if (current_.queue.empty()) clear_write_error();
  if (sync_error_ != 0 && damaged_increment_ < first_needed_) {
    sync_error_ = 0;
    listener_->aof_log(false, "The AOF was rewritten after the failed fsync. The server can write again.");
  }
}

void AofWriter::stop(uint64_t now_ms) {
  if (!flush_and_sync(now_ms)) listener_->aof_log(true, "Closing the AOF, which may lack the latest writes.");
  discard();
}

void AofWriter::discard() {
  if (!active()) return;
  // These files are discarded, so the results of their fsyncs and closes do not matter.
  for (; !running_syncs_.empty(); running_syncs_.pop_front()) (void)sync_thread_.take_result(true);
  for (const Increment& increment : std::exchange(unfinished_, {})) ::close(increment.fd);
  ::close(std::exchange(current_, {}).fd);
  reader_.reset();
  loadable_ = halted_ = false;
  write_error_ = sync_error_ = 0;
  postponed_since_ms_ = 0;
}

void AofWriter::retire(const Increment& increment) {
  const RunningSync sync{increment.number, written_};
  if (increment.dirty || !running_syncs_.empty()) {
    sync_thread_.submit(increment.fd, true);
    running_syncs_.push_back(sync);
  } else if (::close(increment.fd) != 0 && errno != EINTR) {
    sync_ended(sync, errno);
  }
}

// ------------------------------------------------------------------ contents

void AofWriter::insert(int db, std::span<const Slice> argv) {
  DCHECK(active());
  current_.queue.add_command(db, argv);
  inserts_++;
}

void AofWriter::note_time(int64_t second) {
  if (second <= noted_second_) return;
  noted_second_ = second;
  current_.queue.add_timestamp(second);
}

void AofWriter::note_offset() {
  if (!active()) return;
  if (const std::optional<int64_t> offset = listener_->aof_replication_offset())
    current_.queue.add_offset(*offset, *reader_);
}

uint64_t AofWriter::waiting() const {
  if (!active()) return 0;
  uint64_t bytes = reader_->pending() + current_.queue.text_bytes();
  for (const Increment& increment : unfinished_) bytes += increment.queue.text_bytes();
  return bytes;
}

// ------------------------------------------------------------------ writing

bool AofWriter::flush(uint64_t now_ms, bool force) {
  collect_syncs(false);
  if (halted_ || !active()) return !halted_;
  if (!force && postpone_write(now_ms)) return true;
  const bool was_synced = !current_.dirty;
  const uint64_t size_before = current_.size;
  write_all(now_ms);
  if (halted_) return false;
  sync_by_policy(now_ms);
  // If the fsync failed, the bytes just written were never acknowledged and may never reach the disk, so they
  // are truncated. Otherwise the next process would load them from the page cache and append after them,
  // leaving a gap on the disk.
  if (halted_ && was_synced && ::ftruncate(current_.fd, static_cast<off_t>(size_before)) != 0) {
    listener_->aof_log(true,
                       std::string("Could not remove unsynced writes from the AOF: ") + strerror(errno));
  }
  return !halted_;
}

void AofWriter::flush_and_start_sync(uint64_t now_ms) {
  if (flush(now_ms, true) && active() && oldest().dirty) start_sync(now_ms);
}

bool AofWriter::flush_and_sync(uint64_t now_ms) {
  if (!active()) return true;
  if (!flush(now_ms, true)) return false;
  sync_now(now_ms);
  return write_error() == 0;
}

// On Linux a write can block until a running fsync of the file ends.
bool AofWriter::postpone_write(uint64_t now_ms) {
  if (policy_ != FsyncPolicy::kEverysec || running_syncs_.empty() || oldest().queue.empty()) return false;
  if (postponed_since_ms_ == 0) postponed_since_ms_ = now_ms;
  if (now_ms - postponed_since_ms_ < kLongestPostponementMs) return true;
  delayed_syncs_++;
  listener_->aof_log(false,
                     "Asynchronous AOF fsync is taking too long (disk is busy?). Writing the AOF buffer "
                     "without waiting for fsync to complete, this may slow down the server.");
  return false;
}

void AofWriter::write_all(uint64_t now_ms) {
  postponed_since_ms_ = 0;
  while (!unfinished_.empty()) {
    if (!write(unfinished_.front(), now_ms)) return;
    const Increment finished = std::move(unfinished_.front());
    unfinished_.pop_front();
    set_written(oldest().begin);
    retire(finished);
  }
  if (!current_.queue.empty()) note_offset();
  if (!write(current_, now_ms)) return;
  set_written(end());
  clear_write_error();
}

void AofWriter::clear_write_error() {
  if (std::exchange(write_error_, 0) == 0) return;
  listener_->aof_log(false, "AOF write error looks solved. The server can write again.");
}

bool AofWriter::write(Increment& increment, uint64_t now_ms) {
  if (increment.queue.empty()) return true;
  if (flush_sleep_us > 0) usleep(flush_sleep_us);
  const uint64_t began = mono_us();
  // Earlier increments must be synced first, or a power loss could keep these bytes and lose earlier ones.
  const auto precedes = [&](const RunningSync& sync) {
    return sync.increment >= first_needed_ && sync.increment < increment.number;
  };
  if (std::any_of(running_syncs_.begin(), running_syncs_.end(), precedes)) collect_syncs(true);
  const AofQueue::Written written = increment.queue.write(increment.fd, *reader_);
  const uint64_t us = mono_us() - began;
  const char* event = !running_syncs_.empty() ? "aof-write-pending-fsync"
                      : saving                ? "aof-write-active-child"
                                              : "aof-write-alone";
  listener_->aof_latency(event, us);
  listener_->aof_latency("aof-write", us);
  if (written.error != 0) {
    write_failed(increment, written, now_ms);
    if (written.bytes == 0 || ::ftruncate(increment.fd, static_cast<off_t>(increment.size)) == 0)
      return false;
    // The partial write stays in the file, so the retry continues where this write stopped.
    listener_->aof_log(true,
                       "Could not remove short write from the append-only file. The server may refuse to "
                       "load the AOF the next time it starts.");
  }
  increment.queue.consume(written.bytes);
  increment.size += written.bytes;
  increment.dirty = true;
  return written.error == 0;
}

void AofWriter::write_failed(const Increment& increment, const AofQueue::Written& written, uint64_t now_ms) {
  if (last_error_log_ms_ == 0 || now_ms - last_error_log_ms_ > kErrorLogEveryMs) {
    last_error_log_ms_ = std::max<uint64_t>(now_ms, 1);
    if (written.bytes == 0) {
      listener_->aof_log(true, std::string("Error writing to the AOF file: ") + strerror(written.error));
    } else {
      listener_->aof_log(
          true, "Short write while writing to the AOF file: (nwritten=" + std::to_string(written.bytes) +
                    ", expected=" + std::to_string(increment.queue.size()) + ")");
    }
  }
  // On a full disk, the offset that a start records must not stop a server that has taken no write. It stays
  // in the queue.
  const bool has_commands = !unfinished_.empty() || inserts_ != written_.inserts ||
                            increment.queue.size() != increment.queue.text_bytes();
  if (records_offsets && !has_commands) return;
  write_error_ = written.bytes == 0 ? written.error : ENOSPC;
  if (policy_ != FsyncPolicy::kAlways) return;
  halted_ = true;
  listener_->aof_log(true,
                     "Can't recover from AOF write error when the AOF fsync policy is 'always'. Exiting...");
}

void AofWriter::set_written(Position position) {
  CHECK(position.offset >= reader_->offset());
  reader_->consume(position.offset - reader_->offset());
  written_ = position;
}

// ------------------------------------------------------------------ syncing

void AofWriter::sync_by_policy(uint64_t now_ms) {
  const bool running = !running_syncs_.empty();
  if (!oldest().dirty && !running) {
    // Nothing needs a sync, but written_ may have advanced over log bytes that do not belong in the AOF.
    if (sync_error_ == 0) synced_ = written_;
  } else if (no_appendfsync_on_rewrite && saving) {
    return;
  } else if (policy_ == FsyncPolicy::kAlways) {
    const uint64_t began = mono_us();
    sync_now(now_ms);
    listener_->aof_latency("aof-fsync-always", mono_us() - began);
  } else if (policy_ == FsyncPolicy::kEverysec && !running && now_ms - last_sync_ms_ >= kSyncEveryMs) {
    start_sync(now_ms);
  }
}

void AofWriter::start_sync(uint64_t now_ms) {
  Increment& increment = oldest();
  sync_thread_.submit(increment.fd, false);
  running_syncs_.push_back({increment.number, written_});
  increment.dirty = false;
  last_sync_ms_ = now_ms;
}

void AofWriter::sync_now(uint64_t now_ms) {
  collect_syncs(true);
  Increment& increment = oldest();
  const bool dirty = std::exchange(increment.dirty, false);
  const uint64_t began_us = mono_us();
  sync_ended({increment.number, written_}, dirty ? sync_file_data(increment.fd) : 0);
  if (dirty) blocking_sync_us_ = mono_us() - began_us;
  last_sync_ms_ = now_ms;
}

void AofWriter::collect_syncs(bool wait) {
  while (!running_syncs_.empty()) {
    const std::optional<int> error = sync_thread_.take_result(wait);
    if (!error) return;
    sync_ended(running_syncs_.front(), *error);
    running_syncs_.pop_front();
  }
}

// Results arrive in the order in which the bytes were written. So a successful fsync, if none failed before
// it, covers all earlier bytes.
void AofWriter::sync_ended(const RunningSync& sync, int error) {
  if (sync.increment < first_needed_) return;
  if (error == 0) {
    if (sync_error_ == 0) synced_ = later_position(synced_, sync.covers);
    return;
  }
  if (policy_ == FsyncPolicy::kAlways) {
    halted_ = true;
    listener_->aof_log(
        true, std::string("Can't persist AOF for fsync error when the AOF fsync policy is 'always': ") +
                  strerror(error) + ". Exiting...");
  } else if (sync_error_ == 0) {
    listener_->aof_log(true, std::string("Fail to fsync the AOF file: ") + strerror(error));
  }
  damaged_increment_ = sync_error_ == 0 ? sync.increment : std::max(damaged_increment_, sync.increment);
  sync_error_ = error;
}

}  // namespace kvasir
