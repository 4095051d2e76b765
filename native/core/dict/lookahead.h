// Hashes the keys of a series of lookups in batches, and prefetches their buckets and elements, so that the
// cache misses overlap.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>

#include "dict/dict.h"

namespace kvasir {

// The keys are key_at(i) for every `step`th index below `end`.
template <class KeyAt>
class Lookahead {
 public:
  Lookahead(size_t end, size_t step, KeyAt key_at) : end_(end), step_(step), key_at_(key_at) {}

  // Call it for each key in order, before the lookup. The dict may change between calls, and is null while
  // the collection has none. Returns the key's hash, or `known`, which is that or 0.
  template <class Traits>
  [[gnu::always_inline]] uint64_t hash(const Dict<Traits>* dict, size_t index, uint64_t known = 0) {
    if (next_ == size_) {
      if (index + step_ >= end_ || dict == nullptr) return known;
      fill(*dict, index);
    }
    return hashes_[next_++];
  }

 private:
  static constexpr size_t kBatch = 32;

  template <class Traits>
  [[gnu::noinline]] void fill(const Dict<Traits>& dict, size_t index) {
    size_t size = 0;
    for (; size < kBatch && index < end_; size++, index += step_) {
      hashes_[size] = Traits::hash(key_at_(index));
      dict.prefetch_bucket(hashes_[size]);
    }
    // In a full table, many elements are in a child bucket.
    std::array<const dict::Bucket*, kBatch> children;
    for (size_t i = 0; i < size; i++) children[i] = dict.prefetch_in(nullptr, hashes_[i]);
    for (size_t i = 0; i < size; i++) {
      if (children[i] != nullptr) dict.prefetch_in(children[i], hashes_[i]);
    }
    next_ = 0;
    size_ = size;
  }

  size_t end_, step_;
  KeyAt key_at_;
  size_t next_ = 0, size_ = 0;
  std::array<uint64_t, kBatch> hashes_;
};

}  // namespace kvasir
