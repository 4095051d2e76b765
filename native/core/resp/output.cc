#include "resp/output.h"

#include <algorithm>
#include <utility>

#include "base/memory/alloc.h"

namespace kvasir {

namespace {
constexpr size_t kArenaChunk = 256 * 1024;
constexpr size_t kKeptChunks = 4;
// The size of Valkey's reply block, so that limits and sizes are comparable.
constexpr size_t kMinBlock = 16 * 1024;
// A referenced string is usually followed only by the RESP framing of the next one, which would not fill a
// normal block.
constexpr size_t kMinBlockAfterRef = 512;
// settle() copies shorter referenced strings, because the block that follows a reference would cost more.
constexpr size_t kMinSettledRef = 4096;
}  // namespace

ReplyArena::ReplyArena() {
  chunks_.push_back({static_cast<char*>(mem_alloc(kArenaChunk)), kArenaChunk});
  cur_ = chunks_[0].data;
  end_ = cur_ + kArenaChunk;
}

ReplyArena::~ReplyArena() {
  for (const Chunk& c : chunks_) mem_free(c.data);
}

void ReplyArena::next_chunk(size_t n) {
  current_++;
  if (n > kArenaChunk || current_ == chunks_.size()) {
    const size_t size = std::max(n, kArenaChunk);
    chunks_.insert(chunks_.begin() + static_cast<ptrdiff_t>(current_),
                   {static_cast<char*>(mem_alloc(size)), size});
  }
  cur_ = chunks_[current_].data;
  end_ = cur_ + chunks_[current_].size;
}

size_t ReplyArena::used() const {
  auto bytes = static_cast<size_t>(cur_ - chunks_[current_].data);
  for (size_t i = 0; i < current_; i++) bytes += chunks_[i].size;
  return shared_ ? bytes + shared_->used() : bytes;
}

void ReplyArena::swap_memory(ReplyArena& other) {
  chunks_.swap(other.chunks_);
  std::swap(current_, other.current_);
  std::swap(cur_, other.cur_);
  std::swap(end_, other.end_);
  shared_.swap(other.shared_);
}

void ReplyArena::reset() {
  if (current_ > 0) {
    size_t kept = 1;
    for (size_t i = 1; i < chunks_.size(); i++) {
      if (chunks_[i].size == kArenaChunk && kept < kKeptChunks) {
        chunks_[kept++] = chunks_[i];
      } else {
        mem_free(chunks_[i].data);
      }
    }
    chunks_.resize(kept);
    current_ = 0;
  }
  cur_ = chunks_[0].data;
  end_ = cur_ + chunks_[0].size;
  if (shared_) shared_->reset();
}

void Output::begin_turn_range(const char* p, size_t n) { ranges_.push_back({p, n, Kind::kTurn, nullptr}); }

void Output::add_ref(const StrBuf* buf, const char* p, size_t n) {
  buf->retain();
  ranges_.push_back({p, n, Kind::kRef, const_cast<StrBuf*>(buf)});
  bytes_ += n;
}

void Output::add_copy(Slice s) {
  append_owned(s.data, s.size);
  bytes_ += s.size;
}

void Output::splice(Output& from) {
  ranges_.insert(ranges_.end(), from.ranges_.begin() + static_cast<ptrdiff_t>(from.head_),
                 from.ranges_.end());
  bytes_ += from.bytes_;
  turn_bytes_ += from.turn_bytes_;
  owned_bytes_ += from.owned_bytes_;
  block_memory_ += from.block_memory_;
  blocks_ += from.blocks_;
  from.ranges_.clear();
  from.head_ = 0;
  from.bytes_ = from.turn_bytes_ = from.owned_bytes_ = from.block_memory_ = 0;
  from.blocks_ = 0;
}

// Appends to the last block if that block is the last range and has room. The rest goes to a new block.
void Output::append_owned(const char* p, size_t n) {
  owned_bytes_ += n;
  if (!ranges_.empty() && ranges_.back().kind == Kind::kOwned && head_ < ranges_.size()) {
    Range& last = ranges_.back();
    auto* block = static_cast<Block*>(last.owner);
    const size_t room = block->cap - block->used;
    const size_t take = n < room ? n : room;
    memcpy(block->data + block->used, p, take);
    block->used += static_cast<uint32_t>(take);
    last.size += take;
    p += take;
    n -= take;
  }
  while (n > 0) {
    constexpr size_t kMaxBlock = size_t{64} << 20;
    const bool after_ref = !ranges_.empty() && ranges_.back().kind == Kind::kRef;
    const size_t cap = std::clamp(n, after_ref ? kMinBlockAfterRef : kMinBlock, kMaxBlock);
    const size_t take = n < cap ? n : cap;
    auto* block = static_cast<Block*>(mem_alloc(sizeof(Block) + cap));
    block->cap = static_cast<uint32_t>(cap);
    block->used = static_cast<uint32_t>(take);
    memcpy(block->data, p, take);
    ranges_.push_back({block->data, take, Kind::kOwned, block});
    block_memory_ += mem_usable(block);
    blocks_++;
    p += take;
    n -= take;
  }
}

int Output::peek(iovec* iov, int max) const {
  int n = 0;
  for (size_t i = head_; i < ranges_.size() && n < max; i++) {
    const Range& r = ranges_[i];
    if (r.size == 0) continue;
    iov[n].iov_base = const_cast<char*>(r.data);
    iov[n].iov_len = r.size;
    n++;
  }
  return n;
}

size_t Output::bytes_left_to_replies() const {
  size_t sum = 0;
  for (size_t i = head_; i < ranges_.size(); i++) {
    if (ranges_[i].kind != Kind::kRef) continue;
    const auto* const buffer = static_cast<const StrBuf*>(ranges_[i].owner);
    if (buffer->role() == StrBuf::Role::kLeftToReplies) sum += buffer->size() / buffer->refs();
  }
  return sum;
}

void Output::release(Range& r) {
  if (r.kind == Kind::kRef) {
    static_cast<StrBuf*>(r.owner)->release();
  } else if (r.kind == Kind::kOwned) {
    block_memory_ -= mem_usable(r.owner);
    blocks_--;
    mem_free(r.owner);
  }
  r.owner = nullptr;
}

void Output::consume(size_t n) {
  bytes_ -= n;
  while (head_ < ranges_.size()) {
    Range& r = ranges_[head_];
    const size_t take = n < r.size ? n : r.size;
    if (r.kind == Kind::kOwned) owned_bytes_ -= take;
    if (r.kind == Kind::kTurn) turn_bytes_ -= take;
    if (take < r.size) {
      r.data += take;
      r.size -= take;
      return;
    }
    n -= take;
    release(r);
    head_++;
  }
  ranges_.clear();
  head_ = 0;
  // Frees a large list, so that an idle connection does not keep it.
  if (ranges_.capacity() > 64) ranges_.shrink_to_fit();
}

// The work must not grow with the backlog of a client that has stopped reading.
void Output::settle() {
  if (head_ * 2 > ranges_.size()) {
    ranges_.erase(ranges_.begin(), ranges_.begin() + static_cast<ptrdiff_t>(head_));
    head_ = 0;
  }
  if (turn_bytes_ == 0) {
    if (bytes_ == 0 && !ranges_.empty()) clear();
    return;
  }
  const auto is_short_ref = [](const Range& r) { return r.kind == Kind::kRef && r.size < kMinSettledRef; };
  size_t settled = ranges_.size();
  for (size_t left = turn_bytes_; left > 0 || (settled > head_ && is_short_ref(ranges_[settled - 1]));) {
    if (const Range& r = ranges_[--settled]; r.kind == Kind::kTurn) left -= r.size;
  }
  std::vector<Range> old(ranges_.begin() + static_cast<ptrdiff_t>(settled), ranges_.end());
  ranges_.resize(settled);
  for (Range& r : old) {
    const bool unfilled_mark = r.data == nullptr;
    if ((r.kind == Kind::kTurn && !unfilled_mark) || is_short_ref(r)) {
      append_owned(r.data, r.size);
      release(r);
    } else {
      ranges_.push_back(r);
    }
  }
  turn_bytes_ = 0;
}

void Output::relocate_turn_bytes(char* storage) {
  for (size_t i = head_; i < ranges_.size(); i++) {
    Range& r = ranges_[i];
    if (r.kind != Kind::kTurn || r.size == 0) continue;
    r.data = static_cast<char*>(memcpy(storage, r.data, r.size));
    storage += r.size;
  }
}

void Output::clear() {
  for (size_t i = head_; i < ranges_.size(); i++) release(ranges_[i]);
  ranges_.clear();
  head_ = 0;
  bytes_ = turn_bytes_ = owned_bytes_ = 0;
}

Output::Mark Output::mark() {
  ranges_.push_back({nullptr, 0, Kind::kTurn, nullptr});
  return {ranges_.size() - 1};
}

void Output::fill(Mark m, const char* p, size_t n) {
  Range& r = ranges_[m.range];
  r.data = p;
  r.size = n;
  bytes_ += n;
  turn_bytes_ += n;
}

}  // namespace kvasir
