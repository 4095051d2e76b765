#include "replog/replication_log.h"

#include <algorithm>

#include "base/check.h"
#include "base/math/numbers.h"
#include "base/memory/alloc.h"
#include "base/strings/copy.h"

namespace kvasir {

ReplicationLog::~ReplicationLog() {
  if (tail_ != nullptr) release(tail_);
}

ReplicationLog::Block* ReplicationLog::grow(size_t n) {
  const size_t cap = std::clamp<size_t>(n, kBlockBytes, kMaxBlockBytes);
  auto* b = static_cast<Block*>(mem_alloc(sizeof(Block) + cap));
  b->next = nullptr;
  b->number = tail_ == nullptr ? 0 : tail_->number + 1;
  b->start = offset_;
  b->used = 0;
  b->cap = static_cast<uint32_t>(cap);
  b->refs = 1;  // the log's reference to its tail
  held_bytes_ += cap;
  if (tail_ != nullptr) {
    tail_->next = b;
    b->refs++;  // the link from the previous block
    release(tail_);
  }
  tail_ = b;
  return b;
}

void ReplicationLog::release(Block* b) {
  // Each block holds a reference to its successor.
  while (b != nullptr && --b->refs == 0) {
    Block* next = b->next;
    held_bytes_ -= b->cap;
    mem_free(b);
    b = next;
  }
}

void ReplicationLog::write(const char* p, size_t n) {
  if (n == 0 || tail_ == nullptr || n > tail_->cap - tail_->used) [[unlikely]]
    return write_in_parts(p, n);
  char* const to = tail_->data + tail_->used;
  tail_->used += static_cast<uint32_t>(n);
  offset_ += n;
  memcpy(to, p, n);
}

[[gnu::noinline]] void ReplicationLog::write_in_parts(const char* p, size_t n) {
  while (n > 0) {
    if (tail_ == nullptr || tail_->used == tail_->cap) grow(n);
    const size_t take = std::min<size_t>(n, tail_->cap - tail_->used);
    memcpy(tail_->data + tail_->used, p, take);
    tail_->used += static_cast<uint32_t>(take);
    offset_ += take;
    p += take;
    n -= take;
  }
}

void ReplicationLog::write_header(char type, size_t n) {
  char line[kInt64Chars + 3];
  write(line, format_length_line(line, type, n));
}

void ReplicationLog::write_bulk(Slice s) {
  write_header('$', s.size);
  write(s.data, s.size);
  write("\r\n", 2);
}

void ReplicationLog::write_across_blocks(std::span<const Slice> argv) {
  write_header('*', argv.size());
  for (const Slice& s : argv) write_bulk(s);
}

void ReplicationLog::select(int db) {
  db_ = db;
  char number[kInt64Chars];
  const Slice argv[] = {{"SELECT", 6}, {number, format_i64(number, db)}};
  write_across_blocks(argv);
}

inline bool ReplicationLog::write_in_tail(std::span<const Slice> argv) {
  constexpr size_t kMaxFraming = kInt64Chars + 5;  // a length line and a CRLF
  if (tail_->cap - tail_->used < kMaxFraming) return false;
  char* const start = tail_->data + tail_->used;
  const char* const limit = tail_->data + tail_->cap - kMaxFraming;
  char* to = start + format_length_line(start, '*', argv.size());
  for (const Slice s : argv) {
    if (static_cast<ptrdiff_t>(s.size) > limit - to) return false;
    to += format_length_line(to, '$', s.size);
    copy_short(to, s.data, s.size);
    to += s.size;
    *to++ = '\r';
    *to++ = '\n';
  }
  tail_->used += static_cast<uint32_t>(to - start);
  offset_ += static_cast<uint64_t>(to - start);
  return true;
}

[[gnu::flatten]] uint64_t ReplicationLog::append(int db, std::span<const Slice> argv) {
  if (!active()) return offset_;
  if (db != db_ && db >= 0) [[unlikely]]
    select(db);
  const uint64_t begin = offset_;
  if (!write_in_tail(argv)) [[unlikely]]
    write_across_blocks(argv);
  return begin;
}

void ReplicationLog::append_raw(Slice bytes, int db) {
  if (!active()) return;
  write(bytes.data, bytes.size);
  db_ = db;
}

ReplicationLog::Reader::Reader(ReplicationLog* stream) : stream_(stream), offset_(stream->offset_) {
  stream_->readers_++;
  stream_->forget_db();
  if (stream_->tail_ == nullptr) stream_->grow(0);
  block_ = stream_->tail_;
  block_->refs++;
}

ReplicationLog::Reader::Reader(const Reader& other, uint64_t offset)
    : stream_(other.stream_), block_(other.block_), offset_(offset) {
  CHECK(other.offset_ <= offset && offset <= stream_->offset_);
  stream_->readers_++;
  while (block_->next != nullptr && offset_ >= block_->start + block_->used) block_ = block_->next;
  block_->refs++;
}

ReplicationLog::Reader::~Reader() {
  stream_->release(block_);
  if (--stream_->readers_ == 0) {
    stream_->release(stream_->tail_);
    stream_->tail_ = nullptr;
  }
}

int ReplicationLog::Reader::peek(iovec* iov, int max, uint64_t skip, uint64_t most) const {
  DCHECK(skip <= pending());
  int n = 0;
  uint64_t at = offset_ + skip;
  for (Block* b = block_; b != nullptr && n < max && most > 0; b = b->next) {
    const uint64_t end = b->start + b->used;
    if (at >= end) continue;
    const auto from = static_cast<size_t>(at - b->start);
    const auto len = static_cast<size_t>(std::min<uint64_t>(end - at, most));
    iov[n].iov_base = b->data + from;
    iov[n].iov_len = len;
    n++;
    at += len;
    most -= len;
  }
  return n;
}

void ReplicationLog::Reader::consume(uint64_t n) {
  DCHECK(n <= pending());
  offset_ += n;
  // Releases the blocks before the position. The tail stays, because more bytes will go into it.
  while (block_->next != nullptr && offset_ >= block_->start + block_->used) {
    Block* next = block_->next;
    next->refs++;
    stream_->release(block_);
    block_ = next;
  }
}

}  // namespace kvasir
