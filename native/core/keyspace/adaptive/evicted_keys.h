// Remembers the class and last access of evicted keys, in four bytes each. It may forget a key, and takes
// about one unknown key in 2,000 for another.
//
// Its pages count as used memory. They are allocated one at a time, from a share of the evicted bytes, so
// that the table causes no burst of evictions.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <span>
#include <vector>

#include "base/memory/counted_allocator.h"

namespace kvasir {

struct EvictedKey {
  static constexpr unsigned kTagBits = 13, kTickBits = 14;
  static constexpr uint32_t kTickMask = (1U << kTickBits) - 1;
  static uint32_t tag_of(uint64_t hash) {
    return static_cast<uint32_t>(hash >> 8 & 0xffffff) % ((1U << kTagBits) - 1) + 1;
  }

  uint32_t tag : kTagBits;  // 0: unused
  uint32_t key_class : 5;
  uint32_t tick : kTickBits;
};

class EvictedKeys {
 public:
  // Forgets all keys if the table is far from room for `keys`, or may grow beyond `max_bytes`.
  void resize(size_t keys, size_t max_bytes) {
    const size_t most = max_bytes / (kPageBytes + sizeof(Page));
    const size_t wanted = std::min(most, (keys + kPageKeys - 1) / kPageKeys);
    if (pages_.size() <= std::min(most, 2 * wanted) && 2 * pages_.size() >= wanted) return;
    pages_ = decltype(pages_)(wanted);
    allocated_ = credit_ = 0;
  }
  void note_eviction(size_t bytes) {
    if (allocated_ == pages_.size() || (credit_ += bytes / 4) < kPageBytes) return;
    credit_ = 0;
    pages_[allocated_++].resize(kPageKeys);
  }

  // The places at which the key may be. Empty while their page is not allocated.
  std::span<EvictedKey> bucket(uint64_t hash) {
    const size_t page = (hash >> 32) * pages_.size() >> 32;
    if (page >= allocated_) return {};
    return std::span(pages_[page]).subspan(hash % (kPageKeys / kWays) * kWays, kWays);
  }
  EvictedKey* find(uint64_t hash) {
    for (EvictedKey& key : bucket(hash)) {
      if (key.tag == EvictedKey::tag_of(hash)) return &key;
    }
    return nullptr;
  }
  [[nodiscard]] size_t buckets() const { return pages_.size() * (kPageKeys / kWays); }

 private:
  using Page = std::vector<EvictedKey, CountedAllocator<EvictedKey>>;
  static constexpr size_t kWays = 4, kPageKeys = 512, kPageBytes = kPageKeys * sizeof(EvictedKey);

  std::vector<Page, CountedAllocator<Page>> pages_;
  size_t allocated_ = 0, credit_ = 0;
};

}  // namespace kvasir
