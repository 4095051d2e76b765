// Writes and syncs the segments of the journal. src/persistence/journal decides which segments exist.
//
// flush() runs once per iteration, and makes the writes since the last one a batch (batch_format.h). The
// serving thread writes it, except during an fsync or a save, when a write can block for long. Then a
// BatchThread does, and the replies to those writes wait for written() (engine/replication/held_replies.h).
// Another thread syncs once a second.
//
// The writer never retries. After any failure it becomes inactive, drops what it has queued, and reports the
// cause. Its files stay valid, because a segment ends at its first incomplete batch.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/check.h"
#include "persist/aof/aof_queue.h"
#include "persist/aof/aof_writer.h"
#include "persist/files/file_sync.h"
#include "persist/journal/batch_format.h"
#include "persist/journal/batch_thread.h"
#include "persist/journal/segment_file.h"

namespace kvasir {

class JournalListener {
 public:
  virtual ~JournalListener() = default;
  // Sets *position to that of the data after everything appended so far. It holds the previous one.
  virtual void journal_position(std::optional<BatchPosition>* position) const = 0;
  // written() has advanced, or the writer has become inactive.
  virtual void journal_written() = 0;
  // The writer has failed, or size() has passed `report_at`. Called last, so it may call the writer.
  virtual void journal_report() = 0;
};

class JournalWriter {
 public:
  using Position = AofWriter::Position;
  enum class Failure : uint8_t { kNone, kWrite, kSync, kSlow, kDeleted };

  static constexpr uint64_t kSlowWriteMs = 1000;
  // With more bytes waiting for the thread, flush() waits for it too.
  static constexpr uint64_t kMaxUnwrittenBytes = uint64_t{32} << 20;

  JournalWriter(ReplicationLog* log, JournalListener* listener) : log_(log), listener_(listener) {}
  JournalWriter(const JournalWriter&) = delete;
  JournalWriter& operator=(const JournalWriter&) = delete;

  bool saving = false;              // a snapshot is being written to the disk
  bool continues_snapshot = false;  // the snapshot on the disk leads to the present segment
  uint64_t report_at = UINT64_MAX;
  // For the listener's positions: the replication ID, and the offset above which that must not be given.
  std::string replication_id;
  int64_t offset_limit = INT64_MAX;

  // --- segments ---

  // Sends later writes to this segment, which continues data whose replication log has selected `db`.
  // Precondition: if the writer is active, end_segment() was called after the last write.
  void begin_segment(SegmentFile::Options options, int db);
  // Writes the last batch, so that size() is final. `is_unlogged`: the data have a change that the
  // replication log lacks, so that batch gets no replication position.
  void end_segment(bool is_unlogged);
  // While deferred, flush() does nothing, because the start has not restored the replication position yet.
  void set_deferred(bool is_deferred);
  // Writes everything, starts an fsync and becomes inactive. Does not report a failure.
  void stop();
  // Becomes inactive without writing what is queued.
  void discard();
  [[nodiscard]] bool active() const { return reader_ != nullptr; }

  // --- contents, as those of AofWriter. Precondition: active(). ---

  void append(uint64_t begin, int db) {
    DCHECK(active() && begin < log_->offset());
    queue_.add_range(begin, log_->offset(), db);
  }
  void append_replicated(uint64_t begin, int db_before, int db_after) {
    append(begin, db_before);
    queue_.set_database(db_after);
  }
  void insert(int db, std::span<const Slice> argv);

  // --- durability ---

  // now_ms is monotonic.
  void flush(uint64_t now_ms);
  // Waits for the thread, so that no reply is held.
  void finish_writes();
  // Writes and syncs everything. False: the writer is inactive, perhaps by a failure in this call.
  [[nodiscard]] bool flush_and_sync();

  [[nodiscard]] Position end() const { return {log_->offset(), inserts_}; }
  // The thread has batches to write.
  [[nodiscard]] bool is_behind() const { return unwritten_bytes_ > 0; }
  // A restart after a crash of the process would load the log up to this offset.
  [[nodiscard]] uint64_t written() const { return written_.offset; }
  // A restart after a power loss would load every write before this position.
  [[nodiscard]] std::optional<Position> durable() const {
    return active() && continues_snapshot ? std::optional(synced_) : std::nullopt;
  }
  // Without further writes, flush() still has something to do.
  [[nodiscard]] bool has_work() const { return !queue_.empty() || !unsynced_.empty() || running_syncs_ > 0; }
  // See BatchThread::on_progress().
  void on_progress(std::function<void()> notify) { thread_.on_progress(std::move(notify)); }

  // --- state ---

  // Why the writer has last become inactive, and the errno of kWrite and kSync.
  [[nodiscard]] Failure failure() const { return failure_; }
  [[nodiscard]] int error() const { return error_; }
  // The length of the present or last segment, with the bytes that the thread has yet to write. 0: it has
  // no file.
  [[nodiscard]] uint64_t size() const { return size_; }
  [[nodiscard]] uint64_t unwritten_bytes() const { return unwritten_bytes_; }

 private:
  // A segment with bytes that no fsync covers yet.
  struct Unsynced {
    std::shared_ptr<SegmentFile> file;
    bool has_new_name;
  };

  // These return false after fail().
  bool write_batch(const std::optional<BatchPosition>& position);
  bool write_due_batch();
  bool write_directly();
  bool take_progress(const BatchThread::Progress& progress);
  bool wait_for_thread() { return !is_behind() || take_progress(thread_.wait(kSlowWriteMs)); }
  bool start_sync(uint64_t now_ms);
  bool submit_sync(int fd);
  bool collect_syncs(bool wait);
  bool fail(Failure failure, int error);
  void report();

  ReplicationLog* log_;
  JournalListener* listener_;
  std::unique_ptr<ReplicationLog::Reader> reader_;  // holds the queue's ranges
  AofQueue queue_;
  std::shared_ptr<SegmentFile> segment_;
  uint64_t seed_ = 0;
  uint64_t size_ = 0;
  uint64_t inserts_ = 0;
  bool is_deferred_ = false;
  // That of the last batch or of the snapshot, and the present one.
  std::optional<BatchPosition> recorded_position_, position_;
  std::string prefix_, position_line_;  // of the batch that is being written

  Position written_, synced_;  // synced_ <= written_ <= end()
  uint64_t unwritten_bytes_ = 0;
  std::vector<Unsynced> unsynced_;  // oldest first
  // The results that the last start_sync() still awaits, and what they cover. Those of `ignored_syncs_` come
  // before them.
  size_t running_syncs_ = 0, ignored_syncs_ = 0;
  Position syncing_;
  uint64_t last_sync_ms_ = 0;

  Failure failure_ = Failure::kNone;
  int error_ = 0;
  bool has_unreported_failure_ = false;
  FileSync sync_thread_;
  BatchThread thread_;
};

}  // namespace kvasir
