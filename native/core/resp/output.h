// A connection's unsent output, as a list of byte ranges that can be passed directly to `sendmsg`.
//
// A range is one of three kinds:
//   turn   Bytes in the current turn's ReplyArena. Most replies are written there and sent at the end of
//          the turn. A client's commands run consecutively, so its ranges merge into one.
//   owned  Bytes in a block of this output. What the socket did not take by the end of the turn moves here.
//   ref    Referenced bytes of a StrBuf in the keyspace, so that a long value is never copied. Overwriting
//          the key meanwhile replaces the key's buffer and leaves this one intact.
//
// Invariant: outside a turn no range is of kind `turn`; Output::settle() runs before the arena is reset.
// Only output that an I/O thread is sending keeps such ranges: see IoChannel::stage().
#pragma once

#include <sys/uio.h>

#include <cstdint>
#include <memory>
#include <vector>

#include "base/strings/slice.h"
#include "base/strings/strbuf.h"

namespace kvasir {

// A bump allocator for one turn's replies. The first chunk is always kept, so that it stays in cache; a few
// more are kept for the next turn that needs them.
class ReplyArena {
 public:
  ReplyArena();
  ~ReplyArena();
  ReplyArena(const ReplyArena&) = delete;
  ReplyArena& operator=(const ReplyArena&) = delete;

  // Strings at least this long that live in a StrBuf are referenced instead of copied into the arena; 0:
  // never (min-string-size-avoid-copy-reply).
  size_t reference_from = 16384;

  // Returns space for n contiguous bytes; commit() says how many were used.
  char* reserve(size_t n) {
    if (!has_room(n)) next_chunk(n);
    return cur_;
  }
  // Whether reserve(n) would stay in the current chunk.
  [[nodiscard]] bool has_room(size_t n) const { return static_cast<size_t>(end_ - cur_) >= n; }
  void commit(size_t n) { cur_ += n; }
  [[nodiscard]] const char* position() const { return cur_; }
  // A second arena of the turn, for frames, such as Pub/Sub messages, that several outputs refer to. Keeping
  // them apart from the replies lets consecutive frames merge into one range.
  ReplyArena& shared() {
    if (!shared_) shared_ = std::make_unique<ReplyArena>();
    return *shared_;
  }
  // The first chunk has overflowed: the replies should be sent now, while they are still in cache.
  [[nodiscard]] bool crowded() const { return current_ > 0 || (shared_ && shared_->current_ > 0); }
  // Bytes since reset(), with those of shared() and the unused ends of full chunks.
  [[nodiscard]] size_t used() const;
  // What either arena has handed out stays valid, and then belongs to the other.
  void swap_memory(ReplyArena& other);
  // Start of a new turn: everything handed out becomes invalid.
  void reset();
  // A position for rewind(), which invalidates everything reserved after it. It does not cover shared().
  struct Mark {
    size_t chunk;
    char *cur, *end;
  };
  [[nodiscard]] Mark mark() const { return {current_, cur_, end_}; }
  void rewind(Mark m) {
    current_ = m.chunk;
    cur_ = m.cur;
    end_ = m.end;
  }

 private:
  struct Chunk {
    char* data;
    size_t size;
  };
  [[gnu::noinline, gnu::cold]] void next_chunk(size_t n);
  std::vector<Chunk> chunks_;
  size_t current_ = 0;  // the chunk in use; later ones are empty
  char* cur_ = nullptr;
  char* end_ = nullptr;
  std::unique_ptr<ReplyArena> shared_;
};

class Output {
 public:
  Output() = default;
  ~Output() { clear(); }
  Output(const Output&) = delete;
  Output& operator=(const Output&) = delete;

  // Appends the n bytes at p, which were just committed to the arena.
  [[gnu::always_inline]] void add_turn(const char* p, size_t n) {
    bytes_ += n;
    turn_bytes_ += n;
    if (!ranges_.empty()) {
      Range& last = ranges_.back();
      if (last.kind == Kind::kTurn && last.data + last.size == p) {
        last.size += n;
        return;
      }
    }
    begin_turn_range(p, n);
  }
  // Refers to [p, p+n) inside buf; takes a reference of its own.
  void add_ref(const StrBuf* buf, const char* p, size_t n);
  // Moves all of another output to the end of this one.
  void splice(Output& from);
  // Copies bytes that live neither in the arena nor in a StrBuf.
  void add_copy(Slice bytes);

  [[nodiscard]] bool empty() const { return bytes_ == 0; }
  // Bytes not yet taken by the socket, all kinds.
  [[nodiscard]] size_t bytes() const { return bytes_; }
  // Bytes in blocks of its own (`owned`) and the number of those blocks.
  [[nodiscard]] size_t owned_bytes() const { return owned_bytes_; }
  [[nodiscard]] size_t blocks() const { return blocks_; }
  [[nodiscard]] size_t ranges() const { return ranges_.size() - head_; }
  [[nodiscard]] size_t ref_bytes() const { return bytes_ - owned_bytes_ - turn_bytes_; }
  // Its share of the referenced buffers that no key holds any more, because their values have become cold or
  // compressed. Reads every range.
  [[nodiscard]] size_t bytes_left_to_replies() const;
  [[nodiscard]] size_t turn_bytes() const { return turn_bytes_; }
  [[nodiscard]] size_t block_memory() const { return block_memory_; }
  // Memory held for this output beyond the running turn.
  [[nodiscard]] size_t memory() const { return block_memory_ + ranges_.capacity() * sizeof(Range); }
  // memory() with the bytes in the arena and in referenced values.
  [[nodiscard]] size_t total_memory() const { return memory() + bytes_ - owned_bytes_; }

  // Fills at most max iovecs from the front; returns their number.
  int peek(iovec* iov, int max) const;
  // Removes the first n bytes, after they were sent.
  void consume(size_t n);
  // Moves the bytes still in the arena to owned blocks. Must precede ReplyArena::reset().
  void settle();
  // Copies the bytes that are in the arena to `storage`, which has room for turn_bytes() and takes the
  // arena's place.
  void relocate_turn_bytes(char* storage);
  void clear();

  // A position in the output at which fill() later inserts a length that is known only after the elements.
  // Only a mark at the very beginning stays valid across settle().
  struct Mark {
    size_t range;
  };
  Mark mark();
  // Puts bytes (already in the arena, outside any range) at the mark.
  void fill(Mark m, const char* p, size_t n);

 private:
  enum class Kind : uint8_t { kTurn, kOwned, kRef };
  struct Block {
    uint32_t cap;
    uint32_t used;
    char data[1];
  };
  struct Range {
    const char* data;
    size_t size;
    Kind kind;
    void* owner;  // StrBuf* of a ref, Block* of an owned range
  };
  // Not inline, so that add_turn() is small enough to be inlined into every reply.
  [[gnu::noinline]] void begin_turn_range(const char* p, size_t n);
  void append_owned(const char* p, size_t n);
  void release(Range& r);

  std::vector<Range> ranges_;
  size_t head_ = 0;  // ranges_[0, head_) are sent
  size_t bytes_ = 0;
  size_t turn_bytes_ = 0;
  size_t owned_bytes_ = 0;
  size_t block_memory_ = 0;
  uint32_t blocks_ = 0;
};

}  // namespace kvasir
