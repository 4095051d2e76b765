#pragma once

#include <cstddef>
#include <vector>

namespace kvasir {

// A bump allocator for the input read in one turn.
class InputArena {
 public:
  InputArena();
  ~InputArena();
  InputArena(const InputArena&) = delete;
  InputArena& operator=(const InputArena&) = delete;
  // Returns space for n bytes.
  char* reserve(size_t n);
  void commit(size_t n) { cur_ += n; }
  void reset();
  // A position for rewind(), which frees everything reserved after it.
  struct Mark {
    size_t chunk;
    char *cur, *end;
  };
  [[nodiscard]] Mark mark() const { return {current_, cur_, end_}; }
  void rewind(Mark m);
  // Returns pages to the OS if less than half of the resident part was used since the last call.
  void trim();

 private:
  [[nodiscard]] size_t first_used() const {
    return current_ > 0 ? kChunk : static_cast<size_t>(cur_ - chunks_[0]);
  }
  static constexpr size_t kChunk = 1 << 20;
  static constexpr size_t kLeast = 64 * 1024;  // bytes of the first chunk that trim() always keeps

  std::vector<char*> chunks_;
  size_t current_ = 0;
  // For the first chunk: the peak use of a turn since the last trim(), and the bytes that may be resident.
  size_t peak_ = 0;
  size_t touched_ = 0;
  char* cur_ = nullptr;
  char* end_ = nullptr;
};

}  // namespace kvasir
