#include "persist/aof/aof_queue.h"

#include <sys/uio.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/check.h"
#include "persist/aof/aof_object.h"

namespace kvasir {

namespace {

constexpr int kAofIovecs = 512;
// An empty queue frees buffers that have grown beyond this.
constexpr size_t kAofQueueKeptBytes = 64 * 1024;

// Writes all of `iov`, which it modifies. Returns false after setting written->error.
bool write_iovecs(int fd, iovec* iov, int count, AofQueue::Written* written) {
  while (count > 0) {
    const ssize_t n = ::writev(fd, iov, count);
    if (n < 0 && errno == EINTR) continue;
    if (n <= 0) {
      written->error = n < 0 ? errno : ENOSPC;
      return false;
    }
    auto left = static_cast<size_t>(n);
    written->bytes += left;
    for (; count > 0 && left >= iov->iov_len; iov++, count--) left -= iov->iov_len;
    if (count > 0) *iov = {static_cast<char*>(iov->iov_base) + left, iov->iov_len - left};
  }
  return true;
}

}  // namespace

void AofQueue::add_command(int db, std::span<const Slice> argv) {
  close_range();
  const size_t begin = text_.size();
  write_prefix(db);
  AofCommands out(&text_);
  out.begin(argv.size());
  for (const Slice& s : argv) out.arg(s);
  add_text(begin);
}

void AofQueue::add_timestamp(int64_t second) {
  close_range();
  pending_second_ = second;
}

void AofQueue::add_offset(int64_t replication_offset) {
  if (ends_with_offset_ && !empty()) return;
  close_range();
  const size_t begin = text_.size();
  aof_write_offset(&text_, replication_offset);
  add_text(begin);
  ends_with_offset_ = true;
}

void AofQueue::open_range(uint64_t begin, int db) {
  close_range();
  const size_t text_begin = text_.size();
  write_prefix(db);
  add_text(text_begin);
  open_begin_ = begin;
}

void AofQueue::close_range() {
  if (open_begin_ != open_end_) {
    pieces_.push_back({open_begin_, open_end_, true});
    piece_bytes_ += open_end_ - open_begin_;
  }
  open_begin_ = open_end_ = kNoRange;
}

void AofQueue::write_prefix(int db) {
  ends_with_offset_ = false;
  if (pending_second_ != 0) aof_write_time(&text_, std::exchange(pending_second_, 0));
  if (db < 0 || db == db_) return;
  db_ = db;
  AofCommands out(&text_);
  aof_write_select(out, db);
}

void AofQueue::add_text(size_t begin) {
  if (begin == text_.size()) return;
  piece_bytes_ += text_.size() - begin;
  if (!pieces_.empty() && !pieces_.back().in_log) {
    pieces_.back().end = text_.size();
  } else {
    pieces_.push_back({begin, text_.size(), false});
  }
}

AofQueue::Written AofQueue::write(int fd, const ReplicationLog::Reader& log) {
  close_range();
  Written written;
  // Reads through a second reader, `cursor`. `log` does not advance, so the blocks that `cursor` has passed
  // stay allocated.
  ReplicationLog::Reader cursor(log, log.offset());
  iovec iov[kAofIovecs];
  int count = 0;
  for (const Piece& piece : pieces_) {
    for (uint64_t at = piece.begin; at < piece.end; at += iov[count++].iov_len) {
      if (count == kAofIovecs && !write_iovecs(fd, iov, std::exchange(count, 0), &written)) return written;
      if (piece.in_log) {
        CHECK(at >= cursor.offset());
        cursor.consume(at - cursor.offset());
        const int found = cursor.peek(&iov[count], 1, 0, piece.end - at);
        CHECK(found == 1);
      } else {
        iov[count] = {text_.data() + at, piece.end - at};
      }
    }
  }
  write_iovecs(fd, iov, count, &written);
  return written;
}

void AofQueue::consume(uint64_t bytes) {
  CHECK(bytes <= piece_bytes_);
  piece_bytes_ -= bytes;
  if (piece_bytes_ == 0) {
    pieces_.clear();
    text_.clear();
    if (pieces_.capacity() * sizeof(Piece) > kAofQueueKeptBytes) pieces_.shrink_to_fit();
    if (text_.capacity() > kAofQueueKeptBytes) text_.shrink_to_fit();
    return;
  }
  auto first = pieces_.begin();
  for (; bytes >= first->end - first->begin; ++first) bytes -= first->end - first->begin;
  first->begin += bytes;
  pieces_.erase(pieces_.begin(), first);
}

}  // namespace kvasir
