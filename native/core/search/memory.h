// Containers whose memory counts in used_memory.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <string>
#include <vector>

#include "base/memory/alloc.h"
#include "base/memory/counted_allocator.h"
#include "base/strings/slice.h"

namespace kvasir::search {

template <class T>
using Allocator = CountedAllocator<T>;

template <class T>
using Vector = std::vector<T, Allocator<T>>;
using String = std::basic_string<char, std::char_traits<char>, Allocator<char>>;

// A base class for objects that are created with new.
struct Counted {
  static void* operator new(size_t size) { return mem_alloc(size); }
  static void operator delete(void* p) { mem_free(p); }
};

// Memory for trivially destructible objects that are freed together.
class Arena {
 public:
  Arena() = default;
  Arena(const Arena&) = delete;
  Arena& operator=(const Arena&) = delete;
  ~Arena() {
    for (void* block : blocks_) mem_free(block);
  }

  [[nodiscard]] size_t bytes() const { return bytes_; }

  // Aligned to 8 bytes.
  void* take(size_t size) {
    size = (size + 7) & ~size_t{7};
    if (size > left_ || at_ == nullptr) grow(size);
    left_ -= size;
    at_ += size;
    return at_ - size;
  }
  template <class T>
  T* make(size_t count) {
    T* const items = static_cast<T*>(take(count * sizeof(T)));
    for (size_t i = 0; i < count; i++) new (items + i) T();
    return items;
  }
  Slice copy(Slice bytes) {
    if (bytes.empty()) return "";
    return {static_cast<const char*>(memcpy(take(bytes.size), bytes.data, bytes.size)), bytes.size};
  }
  // Frees all objects, and keeps the last block for new ones.
  void clear() {
    if (blocks_.empty()) return;
    std::swap(blocks_.front(), blocks_.back());
    for (; blocks_.size() > 1; blocks_.pop_back()) mem_free(blocks_.back());
    at_ = static_cast<char*>(blocks_.front());
    bytes_ = left_ = last_block_bytes_;
  }

 private:
  static constexpr size_t kSmallestBlock = 2048, kLargestBlock = 256 * 1024;

  void grow(size_t size) {
    left_ = last_block_bytes_ = std::max(size, std::clamp(bytes_, kSmallestBlock, kLargestBlock));
    at_ = static_cast<char*>(blocks_.emplace_back(mem_alloc(left_)));
    bytes_ += left_;
  }

  Vector<void*> blocks_;
  char* at_ = nullptr;
  size_t left_ = 0, bytes_ = 0, last_block_bytes_ = 0;
};

}  // namespace kvasir::search
