// A buffer that its copies share. Only the server's thread may copy it, but any thread may destroy a copy.
#pragma once

#include <atomic>
#include <new>
#include <utility>

#include "base/memory/alloc.h"
#include "base/memory/relocator.h"

namespace kvasir::ts {

class SharedBuffer {
 public:
  // The bytes after `contents` are zero.
  SharedBuffer(size_t capacity, Slice contents)
      : words_(static_cast<uint64_t*>(mem_calloc(capacity))), capacity_(capacity) {
    memcpy(words_, contents.data, contents.size);
  }
  SharedBuffer(const SharedBuffer& other) : words_(other.words_), capacity_(other.capacity_) {
    // NOLINTNEXTLINE(bugprone-copy-constructor-mutates-argument): the count is allocated on first use
    if (other.owners_ == nullptr) other.owners_ = new (mem_alloc(sizeof(Count))) Count(1);
    owners_ = other.owners_;
    ++*owners_;
  }
  SharedBuffer(SharedBuffer&& other) noexcept { swap(other); }
  SharedBuffer& operator=(SharedBuffer other) noexcept {
    swap(other);
    return *this;
  }
  ~SharedBuffer() {
    if (owners_ != nullptr) {
      if (--*owners_ > 0) return;
      mem_free(owners_);
    }
    if (words_ != nullptr) mem_free(words_);
  }

  // They must not be changed while is_shared().
  [[nodiscard]] uint64_t* words() const { return words_; }
  [[nodiscard]] size_t capacity() const { return capacity_; }
  [[nodiscard]] bool is_shared() const { return owners_ != nullptr && *owners_ > 1; }

  void defrag(Relocator& relocator) {
    if (is_shared()) return;
    if (owners_ != nullptr) mem_free(std::exchange(owners_, nullptr));
    words_ = relocator.relocate(words_);
  }

 private:
  using Count = std::atomic<size_t>;

  void swap(SharedBuffer& other) noexcept {
    std::swap(words_, other.words_);
    std::swap(capacity_, other.capacity_);
    std::swap(owners_, other.owners_);
  }

  uint64_t* words_ = nullptr;
  size_t capacity_ = 0;
  // Unlike a StrBuf's count, it is a separate allocation, so that a chunk of 4 KB fits its size class.
  mutable Count* owners_ = nullptr;
};

}  // namespace kvasir::ts
