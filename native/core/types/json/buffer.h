// A growing run of bytes that needs no allocation for a typical document.
#pragma once

#include <algorithm>

#include "base/memory/alloc.h"
#include "base/strings/copy.h"
#include "base/strings/slice.h"

namespace kvasir::json {

class Buffer {
 public:
  Buffer() {}  // NOLINT(modernize-use-equals-default): leaves local_ uninitialized
  ~Buffer() {
    if (begin_ != local_) mem_free(begin_);
  }
  Buffer(const Buffer&) = delete;
  Buffer& operator=(const Buffer&) = delete;

  [[nodiscard]] size_t size() const { return static_cast<size_t>(end_ - begin_); }
  [[nodiscard]] Slice slice() const { return {begin_, size()}; }
  [[nodiscard]] uint8_t* at(size_t offset) const { return reinterpret_cast<uint8_t*>(begin_) + offset; }
  void truncate(size_t size) { end_ = begin_ + size; }

  // Room for n more bytes, of which commit() keeps some.
  char* reserve(size_t n) {
    if (static_cast<size_t>(limit_ - end_) < n) grow(n);
    return end_;
  }
  void commit(size_t n) { end_ += n; }
  void put(char c) {
    *reserve(1) = c;
    commit(1);
  }
  void append(Slice bytes) {
    copy_short(reserve(bytes.size), bytes.data, bytes.size);
    commit(bytes.size);
  }

 private:
  [[gnu::noinline]] void grow(size_t n) {
    const size_t used = size();
    const size_t capacity = std::max(used + n, 2 * used);
    void* const bytes =
        begin_ == local_ ? memcpy(mem_alloc(capacity), local_, used) : mem_realloc(begin_, capacity);
    begin_ = static_cast<char*>(bytes);
    end_ = begin_ + used;
    limit_ = begin_ + capacity;
  }

  char local_[4096];
  char* begin_ = local_;
  char* end_ = local_;
  char* limit_ = local_ + sizeof local_;
};

}  // namespace kvasir::json
