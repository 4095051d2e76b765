// What cuckoo filters, count-min sketches, top-k lists and t-digests have in common. Collection::data is the
// object, which may be moved bytewise. docs/internals/sketches.md has the rules that they share with Redis.
#pragma once

#include <algorithm>
#include <cstring>
#include <memory>
#include <span>
#include <utility>

#include "base/memory/alloc.h"
#include "types/defrag.h"

namespace kvasir::sketch {

// The most memory of a value that travels as one RESTORE. Its payload then fits into an argument of 512 MB.
inline constexpr uint64_t kMaxWholeBytes = uint64_t{448} << 20;

// An array that the defragmenter can move. T may be moved bytewise, and is valid with all bytes zero.
template <class T>
class Array {
 public:
  Array() = default;
  explicit Array(std::span<const T> source) : size_(source.size()) {
    if (size_ == 0) return;
    data_ = static_cast<T*>(mem_alloc(size_ * sizeof(T)));
    std::uninitialized_copy(source.begin(), source.end(), data_);
  }
  Array(const Array& other) : Array(std::span<const T>(other.data_, other.size_)) {}
  Array(Array&& other) noexcept
      : data_(std::exchange(other.data_, nullptr)), size_(std::exchange(other.size_, 0)) {}
  Array& operator=(Array other) noexcept {
    std::swap(data_, other.data_);
    std::swap(size_, other.size_);
    return *this;
  }
  ~Array() {
    std::destroy_n(data_, size_);
    if (data_ != nullptr) mem_free(data_);
  }

  // Appends zeroed elements up to `size`. Returns false, without a change, if there is no memory.
  [[nodiscard]] bool try_grow(size_t size) {
    DCHECK(size > size_);
    auto* const grown = static_cast<char*>(mem_try_alloc(size * sizeof(T)));
    if (grown == nullptr) return false;
    if (data_ != nullptr) {
      memcpy(grown, bytes().data, bytes().size);
      mem_free(data_);
    }
    memset(grown + size_ * sizeof(T), 0, (size - size_) * sizeof(T));
    data_ = reinterpret_cast<T*>(grown);
    size_ = size;
    return true;
  }
  void pop_back() { std::destroy_at(data_ + --size_); }

  [[nodiscard]] size_t size() const { return size_; }
  T* begin() { return data_; }
  T* end() { return data_ + size_; }
  [[nodiscard]] const T* begin() const { return data_; }
  [[nodiscard]] const T* end() const { return data_ + size_; }
  T& operator[](size_t i) { return data_[i]; }
  const T& operator[](size_t i) const { return data_[i]; }
  [[nodiscard]] Slice bytes() const { return {reinterpret_cast<const char*>(data_), size_ * sizeof(T)}; }

  [[nodiscard]] size_t allocated() const { return data_ == nullptr ? 0 : mem_usable(data_); }
  void defrag(Relocator& relocator) {
    constexpr size_t kLargestMoved = 1 << 20;  // copying more would stall clients
    if (data_ != nullptr && bytes().size <= kLargestMoved) data_ = relocator.relocate(data_);
  }

 private:
  T* data_ = nullptr;
  size_t size_ = 0;
};

struct Sketch {
  static void* operator new(size_t size) { return mem_alloc(size); }
  static void operator delete(void* p) { mem_free(p); }
};

template <class S>
const S& as(CollectionView c) {
  return *static_cast<const S*>(c.data);
}
template <class S>
S& as(const Collection& c) {
  return *static_cast<S*>(c.data);
}
template <class S>
Collection to_collection(std::unique_ptr<S> sketch) {
  return {Encoding::kRaw, sketch.release()};
}

template <class... Numbers>
void mix_numbers(Sha1::Digest* digest, Numbers... numbers) {
  (digest_mix(digest, {reinterpret_cast<const char*>(&numbers), sizeof numbers}), ...);
}

// S is copyable and has these members:
//   bytes()       the size that limits apply to, which does not depend on the allocator
//   allocated()   the memory that it owns
//   parts()       the number of steps of defrag(part, relocator), each with one or a few allocations
//   mix(digest)
template <class S>
inline constexpr CollectionOps kOpsOf = {
    .size = nullptr,
    .duplicate = [](CollectionView c) { return to_collection(std::make_unique<S>(as<S>(c))); },
    .destroy = [](Collection c) { delete &as<S>(c); },
    .free_effort = [](CollectionView c) -> size_t { return as<S>(c).parts() + (as<S>(c).bytes() >> 16); },
    .bytes = [](CollectionView c, size_t) { return mem_usable(c.data) + as<S>(c).allocated(); },
    .charge = [](CollectionView c) -> size_t { return as<S>(c).bytes(); },
    .recount = nullptr,
    .mix = [](CollectionView c, Sha1::Digest* digest) { as<S>(c).mix(digest); },
    .walk_effort = [](CollectionView) { return size_t{0}; },
    .open_walk = nullptr,
    .walked = [](CollectionView) { return false; },
    .defrag =
        [](const Collection& c, DefragCursor& cursor, Relocator& relocator) {
          S& sketch = as<S>(c);
          if (cursor.index < sketch.parts()) sketch.defrag(cursor.index++, relocator);
          return cursor.index < sketch.parts();
        },
};

}  // namespace kvasir::sketch
