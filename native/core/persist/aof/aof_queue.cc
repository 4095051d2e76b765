#include "persist/aof/aof_queue.h"

#include <sys/uio.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/check.h"
#include "base/hashing/crc64.h"
#include "persist/aof/aof_annotations.h"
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

void AofQueue::add_offset(int64_t replication_offset, const ReplicationLog::Reader& log) {
  if (ends_with_offset_ && !empty()) return;
  const uint64_t crc = checksum(0, log, summed_bytes_);
  const size_t begin = text_.size();
  aof_write_batch_end(&text_, {.length = piece_bytes_ - summed_bytes_, .crc = crc}, replication_offset);
  add_text(begin);
  summed_bytes_ = piece_bytes_;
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

template <class Visit>
void AofQueue::for_each_part(const ReplicationLog::Reader& log, const Visit& visit) {
  close_range();
  // Reads through a second reader, `cursor`. `log` does not advance, so the blocks that `cursor` has passed
  // stay allocated.
  ReplicationLog::Reader cursor(log, log.offset());
  for (const Piece& piece : pieces_) {
    iovec part{};
    for (uint64_t at = piece.begin; at < piece.end; at += part.iov_len) {
      if (piece.in_log) {
        CHECK(at >= cursor.offset());
        cursor.consume(at - cursor.offset());
        const int found = cursor.peek(&part, 1, 0, piece.end - at);
        CHECK(found == 1);
      } else {
        part = {text_.data() + at, piece.end - at};
      }
      if (!visit(Slice(static_cast<const char*>(part.iov_base), part.iov_len))) return;
    }
  }
}

AofQueue::Written AofQueue::write(int fd, const ReplicationLog::Reader& log, Slice prefix) {
  Written written;
  iovec iov[kAofIovecs];
  int count = 0;
  const auto add = [&](Slice part) {
    if (count == kAofIovecs && !write_iovecs(fd, iov, std::exchange(count, 0), &written)) return false;
    iov[count++] = {const_cast<char*>(part.data), part.size};
    return true;
  };
  if (!prefix.empty()) add(prefix);
  for_each_part(log, add);
  write_iovecs(fd, iov, count, &written);
  return written;
}

uint64_t AofQueue::checksum(uint64_t crc, const ReplicationLog::Reader& log, uint64_t skip) {
  for_each_part(log, [&](Slice part) {
    const size_t skipped = std::min<uint64_t>(skip, part.size);
    skip -= skipped;
    crc = crc64(crc, part.data + skipped, part.size - skipped);
    return true;
  });
  return crc;
}

void AofQueue::copy_to(std::string* out, const ReplicationLog::Reader& log) {
  for_each_part(log, [out](Slice part) {
    out->append(part.data, part.size);
    return true;
  });
}

void AofQueue::consume(uint64_t bytes) {
  CHECK(bytes <= piece_bytes_);
  piece_bytes_ -= bytes;
  summed_bytes_ -= std::min(summed_bytes_, bytes);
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
