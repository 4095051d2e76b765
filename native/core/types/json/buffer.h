// A growing run of bytes that needs no allocation for a typical document.
#pragma once

#include <algorithm>

#include "base/strings/copy.h"
#include "base/strings/strbuf.h"

namespace kvasir::json {

class Buffer {
 public:
  Buffer() {}  // NOLINT(modernize-use-equals-default): leaves local_ uninitialized
  ~Buffer() {
    if (heap_ != nullptr) heap_->release();
  }
  Buffer(const Buffer&) = delete;
  Buffer& operator=(const Buffer&) = delete;

  [[nodiscard]] size_t size() const { return static_cast<size_t>(end_ - begin_); }
  [[nodiscard]] Slice slice() const { return {begin_, size()}; }
  [[nodiscard]] uint8_t* at(size_t offset) const { return reinterpret_cast<uint8_t*>(begin_) + offset; }
  void truncate(size_t size) { end_ = begin_ + size; }
  // The allocation that holds the bytes, without spare room; nullptr if they are few. Nothing may be added
  // afterwards.
  const StrBuf* seal() {
    if (heap_ == nullptr) return nullptr;
    heap_->set_size(size());
    use(StrBuf::shrink(heap_));
    return heap_;
  }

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
    const size_t capacity = size() + std::max(n, size());
    if (heap_ == nullptr) return use(StrBuf::copy_of(slice(), capacity));
    heap_->set_size(size());
    use(StrBuf::ensure_capacity(heap_, capacity, /*greedy=*/false));
  }
  void use(StrBuf* heap) {
    heap_ = heap;
    begin_ = heap->data();
    end_ = begin_ + heap->size();
    limit_ = begin_ + heap->capacity();
  }

  StrBuf* heap_ = nullptr;
  char local_[4096];
  char* begin_ = local_;
  char* end_ = local_;
  char* limit_ = local_ + sizeof local_;
};

}  // namespace kvasir::json
