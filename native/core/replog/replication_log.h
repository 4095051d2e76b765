// The replication log: every change to the data set, encoded once as the RESP commands that reproduce it, in
// blocks shared by all readers (the AOF, replicas and the backlog). Each reader has its own
// position and retains the blocks from there on; a block that no reader needs is freed.
//
// Offsets count bytes from the start of this server's log and never decrease. Without readers nothing is
// encoded: active() is then false, and handlers skip preparing their propagation.
#pragma once

#include <sys/uio.h>

#include <cstdint>
#include <span>
#include <vector>

#include "base/strings/slice.h"

namespace kvasir {

class ReplicationLog {
 public:
  class Reader;

  ReplicationLog() = default;
  ~ReplicationLog();
  ReplicationLog(const ReplicationLog&) = delete;
  ReplicationLog& operator=(const ReplicationLog&) = delete;

  [[nodiscard]] bool active() const { return readers_ > 0; }
  [[nodiscard]] uint32_t readers() const { return readers_; }
  // Bytes appended so far.
  [[nodiscard]] uint64_t offset() const { return offset_; }
  // Bytes in blocks that readers still hold.
  [[nodiscard]] size_t held_bytes() const { return held_bytes_; }

  // Appends a command for database `db`, preceded by a SELECT if the log has another one selected. -1: the
  // command needs no database, like MULTI and EXEC. Returns the offset of the command itself.
  uint64_t append(int db, std::span<const Slice> argv);
  // The same for a command that is encoded already. Precondition: active().
  [[gnu::always_inline]] uint64_t append_encoded(int db, Slice command) {
    if (db != db_ && db >= 0) [[unlikely]]
      select(db);
    write(command.data, command.size);
    return offset_ - command.size;
  }
  // Appends a primary's bytes verbatim, so that chained replicas get them unchanged. `db` is the database
  // that is selected after them.
  void append_raw(Slice bytes, int db);
  // The currently selected database; -1: a SELECT comes next.
  [[nodiscard]] int database() const { return db_; }
  // Forces a SELECT before the next command, for a new reader that has seen none.
  void forget_db() { db_ = -1; }

 private:
  // `refs` counts the readers positioned in the block, and the link from the previous block.
  struct Block {
    Block* next;
    uint64_t start;  // offset of data[0]
    uint32_t used;
    uint32_t cap;
    uint32_t refs;
    uint32_t number;  // consecutive; wraps around
    char data[1];
  };
  static constexpr uint32_t kBlockBytes = 16 * 1024;
  // A reader retains a whole block even if it needs only its last byte, so a large value is split over
  // several blocks.
  static constexpr uint32_t kMaxBlockBytes = 1 << 20;

  [[gnu::noinline]] void select(int db);
  // Appends the command if it surely fits into the last block.
  bool write_in_tail(std::span<const Slice> argv);
  [[gnu::noinline]] void write_across_blocks(std::span<const Slice> argv);
  void write(const char* p, size_t n);
  void write_in_parts(const char* p, size_t n);
  void write_header(char type, size_t n);
  void write_bulk(Slice s);
  Block* grow(size_t n);
  void release(Block* b);

  Block* tail_ = nullptr;  // where bytes are appended; the log holds a reference while it has readers
  uint64_t offset_ = 0;
  size_t held_bytes_ = 0;
  int db_ = -1;
  uint32_t readers_ = 0;
};

// A new reader starts at the end of the log.
class ReplicationLog::Reader {
 public:
  explicit Reader(ReplicationLog* stream);
  // Starts at `offset`, without forcing a SELECT. `other` must hold the bytes from there on.
  Reader(const Reader& other, uint64_t offset);
  ~Reader();
  Reader(const Reader&) = delete;
  Reader& operator=(const Reader&) = delete;

  [[nodiscard]] uint64_t offset() const { return offset_; }
  [[nodiscard]] uint64_t pending() const { return stream_->offset_ - offset_; }
  // The number of blocks that hold the pending() bytes.
  [[nodiscard]] uint32_t pending_blocks() const {
    return pending() == 0 ? 0 : stream_->tail_->number - block_->number + 1;
  }
  // Fills at most `max` iovecs with at most `most` bytes, starting `skip` bytes after the reader's position.
  // They stay valid until consume(). Precondition: skip <= pending().
  int peek(iovec* iov, int max, uint64_t skip = 0, uint64_t most = UINT64_MAX) const;
  void consume(uint64_t n);

 private:
  ReplicationLog* stream_;
  Block* block_;
  uint64_t offset_;
};

}  // namespace kvasir
