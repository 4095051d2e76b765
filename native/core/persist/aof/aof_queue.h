// The bytes that wait to be written to one AOF increment or journal segment: ranges of the replication log,
// which are not copied, and text that only the file has.
//
// The queue knows which database the file will have selected, and adds its own SELECT whenever a command
// needs another. It never relies on a SELECT in the log.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "replog/replication_log.h"

namespace kvasir {

class AofQueue {
 public:
  // Adds the log's bytes [begin, end), whose commands run in database `db`. -1: they need no database, like
  // MULTI.
  void add_range(uint64_t begin, uint64_t end, int db) {
    if (begin != open_end_ || (db != db_ && db >= 0)) [[unlikely]]
      open_range(begin, db);
    open_end_ = end;
  }
  // Records that the last range itself selects `db`.
  void set_database(int db) { db_ = db; }
  // Adds a command that is not in the log.
  void add_command(int db, std::span<const Slice> argv);
  // Puts a timestamp annotation before the next command, if one follows.
  void add_timestamp(int64_t second);
  // Adds the checksum of the bytes since the last such call and the replication offset, as two annotations,
  // unless the queue already ends with them. `log` must still hold every range.
  void add_offset(int64_t replication_offset, const ReplicationLog::Reader& log);

  [[nodiscard]] bool empty() const { return pieces_.empty() && open_begin_ == open_end_; }
  [[nodiscard]] uint64_t size() const { return piece_bytes_ + (open_end_ - open_begin_); }
  [[nodiscard]] size_t text_bytes() const { return text_.size(); }

  struct Written {
    uint64_t bytes = 0;
    int error = 0;  // errno; 0: the whole queue was written
  };
  // Writes `prefix` and the queue to fd, and leaves the queue unchanged. `log` must still hold every range.
  Written write(int fd, const ReplicationLog::Reader& log, Slice prefix = {});
  // Continues `crc` over the queue, without its first `skip` bytes.
  uint64_t checksum(uint64_t crc, const ReplicationLog::Reader& log, uint64_t skip = 0);
  void copy_to(std::string* out, const ReplicationLog::Reader& log);
  // Removes the first `bytes` bytes.
  void consume(uint64_t bytes);

 private:
  struct Piece {
    uint64_t begin, end;
    bool in_log;  // otherwise in text_
  };
  static constexpr uint64_t kNoRange = UINT64_MAX;

  void open_range(uint64_t begin, int db);
  void close_range();
  // Precedes a command: appends the pending timestamp to text_, and a SELECT if the file is not in `db`.
  void write_prefix(int db);
  // Queues text_ from `begin` to its end.
  void add_text(size_t begin);
  // Calls visit(Slice) for each contiguous part of the queue, until it returns false.
  template <class Visit>
  void for_each_part(const ReplicationLog::Reader& log, const Visit& visit);

  // The last range, which grows while adjacent commands of one database follow.
  uint64_t open_begin_ = kNoRange, open_end_ = kNoRange;
  int db_ = -1;  // selected after the last queued byte; -1: unknown
  int64_t pending_second_ = 0;
  bool ends_with_offset_ = false;
  std::vector<Piece> pieces_;  // before the open range, in order
  uint64_t piece_bytes_ = 0;
  uint64_t summed_bytes_ = 0;  // at the front of the queue, up to the end of the last offset annotation
  std::string text_;
};

}  // namespace kvasir
