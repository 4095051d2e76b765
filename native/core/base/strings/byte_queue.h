// Contiguous bytes that are added at the back and taken from the front. Like a socket's buffers, they are
// outside used_memory.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <memory>

#include "base/strings/slice.h"

namespace kvasir {

class ByteQueue {
 public:
  [[nodiscard]] bool empty() const { return begin_ == end_; }
  [[nodiscard]] size_t size() const { return end_ - begin_; }
  // Valid until the next change.
  [[nodiscard]] Slice bytes() const { return {data_.get() + begin_, size()}; }

  // Returns room for n more bytes; commit() says how many were used.
  char* reserve(size_t n) {
    if (capacity_ - end_ <= n) make_room(n);
    return data_.get() + end_;
  }
  void commit(size_t n) { end_ += n; }
  void append(Slice more) {
    if (more.size == 0) return;
    memcpy(reserve(more.size), more.data, more.size);
    commit(more.size);
  }
  void consume(size_t n) {
    begin_ += n;
    if (!empty()) return;
    begin_ = end_ = 0;
    if (capacity_ > kKeptBytes) *this = {};
  }

 private:
  static constexpr size_t kLeastBytes = 1024, kKeptBytes = size_t{1} << 20;

  [[gnu::noinline]] void make_room(size_t n) {
    const Slice kept = bytes();
    capacity_ = std::max(2 * kept.size + n + 1, kLeastBytes);
    auto larger = std::make_unique_for_overwrite<char[]>(capacity_);
    if (kept.size > 0) memcpy(larger.get(), kept.data, kept.size);
    data_ = std::move(larger);
    begin_ = 0;
    end_ = kept.size;
  }

  std::unique_ptr<char[]> data_;
  size_t capacity_ = 0, begin_ = 0, end_ = 0;
};

}  // namespace kvasir
