#include "net/turn/input_arena.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>

#include "base/memory/alloc.h"

namespace kvasir {

InputArena::InputArena() {
  chunks_.push_back(static_cast<char*>(mem_alloc(kChunk)));
  cur_ = chunks_[0];
  reset();
}
InputArena::~InputArena() {
  for (char* c : chunks_) mem_free(c);
}
char* InputArena::reserve(size_t n) {
  if (static_cast<size_t>(end_ - cur_) < n) {
    if (++current_ == chunks_.size()) chunks_.push_back(static_cast<char*>(mem_alloc(kChunk)));
    cur_ = chunks_[current_];
    end_ = cur_ + kChunk;
  }
  return cur_;
}
void InputArena::reset() {
  peak_ = std::max(peak_, first_used());
  // One chunk is enough for most turns. Frees the extra chunks of a burst once a turn leaves them unused.
  while (chunks_.size() > 1 && current_ + 1 < chunks_.size()) {
    mem_free(chunks_.back());
    chunks_.pop_back();
  }
  current_ = 0;
  cur_ = chunks_[0];
  end_ = cur_ + kChunk;
}

void InputArena::rewind(Mark m) {
  peak_ = std::max(peak_, first_used());
  current_ = m.chunk;
  cur_ = m.cur;
  end_ = m.end;
}

void InputArena::trim() {
  static const auto page = static_cast<uintptr_t>(sysconf(_SC_PAGESIZE));
  const size_t used = std::max(peak_, first_used());
  peak_ = 0;
  touched_ = std::max(touched_, used);
  const size_t keep = std::max(kLeast, 2 * used);
  if (touched_ <= keep) return;
  const auto at = reinterpret_cast<uintptr_t>(chunks_[0]);
  const uintptr_t from = (at + keep + page - 1) & ~(page - 1);
  const uintptr_t to = (at + touched_) & ~(page - 1);
  if (from < to) madvise(reinterpret_cast<void*>(from), to - from, MADV_DONTNEED);
  touched_ = keep;
}

}  // namespace kvasir
