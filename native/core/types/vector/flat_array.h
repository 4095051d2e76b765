// A growing array of plain values that counts in used_memory, and gives memory back as it shrinks.
#pragma once

#include <algorithm>
#include <cstddef>
#include <type_traits>

#include "base/check.h"
#include "base/memory/alloc.h"
#include "base/memory/relocator.h"

namespace kvasir::vec {

template <class T>
class FlatArray {
  static_assert(std::is_trivially_copyable_v<T>);

 public:
  FlatArray() = default;
  FlatArray(const FlatArray& other) {
    resize(other.size_);
    std::copy_n(other.data_, size_, data_);
  }
  FlatArray& operator=(const FlatArray&) = delete;
  ~FlatArray() { reallocate(0); }

  [[nodiscard]] size_t size() const { return size_; }
  [[nodiscard]] bool empty() const { return size_ == 0; }
  [[nodiscard]] size_t bytes() const { return data_ == nullptr ? 0 : mem_usable(data_); }
  [[nodiscard]] T* begin() const { return data_; }
  [[nodiscard]] T* end() const { return data_ + size_; }
  [[nodiscard]] T& back() const { return (*this)[size_ - 1]; }
  T& operator[](size_t i) const {
    DCHECK(i < size_);
    return data_[i];
  }

  // New elements are zero.
  void resize(size_t size) {
    if (size > capacity_) reallocate(std::max(size, 2 * capacity_));
    if (size > size_) std::fill(data_ + size_, data_ + size, T{});
    if (size < size_ && size <= capacity_ / 4) reallocate(2 * size);
    size_ = size;
  }
  void push_back(T value) {
    resize(size_ + 1);
    back() = value;
  }
  void swap(FlatArray& other) noexcept {
    std::swap(data_, other.data_);
    std::swap(size_, other.size_);
    std::swap(capacity_, other.capacity_);
  }
  void pop_back() { resize(size_ - 1); }
  void defrag(Relocator& relocator) {
    if (data_ != nullptr) data_ = relocator.relocate(data_);
  }

 private:
  void reallocate(size_t capacity) {
    T* const old = data_;
    data_ = capacity == 0 ? nullptr : static_cast<T*>(mem_alloc(capacity * sizeof(T)));
    capacity_ = capacity;
    if (old == nullptr) return;
    if (data_ != nullptr) std::copy_n(old, std::min(size_, capacity), data_);
    mem_free(old);
  }

  T* data_ = nullptr;
  size_t size_ = 0;
  size_t capacity_ = 0;
};

}  // namespace kvasir::vec
