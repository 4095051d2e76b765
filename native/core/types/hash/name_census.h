// Counts how often each list of field names has arrived during a load (shared_names.h). Keys are loaded in
// random order, so hashes with the same names can be millions of keys apart.
//
// It is a set-associative table that grows to 16 MB, outside used_memory. A full set forgets one of its
// counts.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <utility>
#include <vector>

#include "types/hash/name_families.h"

namespace kvasir {

class NameCensus {
 public:
  static constexpr unsigned kMaxCount = 15;

  // Counts a fingerprint. Returns true, and forgets it, when its count reaches `enough`, at most kMaxCount.
  bool count(uint32_t fingerprint, unsigned enough) {
    if (size_ > sets_.size() * kWays / 2 && sets_.size() < kMaxSets) grow();
    uint32_t& way = find_or_add(fingerprint & ~kMaxCount);
    if ((++way & kMaxCount) < enough) return false;
    way = 0;
    size_--;
    return true;
  }

  NameFamilies families;
  unsigned wider_offers = 0;
  uint64_t idle_since_us = 0;  // 0: used since the last check

 private:
  static constexpr size_t kWays = 16, kMaxSets = size_t{1} << 18;
  // A way has the high bits of a fingerprint and a count, or is 0.
  using Set = std::array<uint32_t, kWays>;

  Set& set_of(uint32_t way) { return sets_[uint64_t{way} * sets_.size() >> 32]; }
  uint32_t& find_or_add(uint32_t tag) {
    Set& set = set_of(tag);
    uint32_t* victim = &set[next_victim_++ % kWays];
    for (uint32_t& way : set) {
      if (way == 0) {
        victim = &way;
      } else if ((way & ~kMaxCount) == tag) {
        return way;
      }
    }
    if (*victim == 0) size_++;
    *victim = tag;
    return *victim;
  }
  // Each set is split in two, so none overflows.
  void grow() {
    for (const Set& set : std::exchange(sets_, std::vector<Set>(2 * sets_.size()))) {
      for (const uint32_t way : set) {
        if (way != 0) *std::ranges::find(set_of(way), 0U) = way;
      }
    }
  }

  std::vector<Set> sets_ = std::vector<Set>(16);
  size_t size_ = 0, next_victim_ = 0;
};

}  // namespace kvasir
