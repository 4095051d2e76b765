// The hash schemes of Bloom filters. They are part of the file formats, and must never change.
#pragma once

#include <array>
#include <cstdint>

#include "base/strings/slice.h"

namespace kvasir::bloom {

using Seed = std::array<char, 32>;

// The bit positions of an item, before they are reduced to the size of a filter.
class Probes {
 public:
  // valkey-bloom: SipHash-1-3, keyed with each half of the seed.
  static Probes sip(Slice item, const Seed& seed);
  // RedisBloom: MurmurHash64A, and MurmurHash2 in its oldest filters.
  static Probes murmur64(Slice item);
  static Probes murmur32(Slice item);

  uint64_t operator[](uint32_t i) const {
    constexpr uint64_t kLargestPrime = UINT64_MAX - 58;
    if (!sip_) return first_ + i * second_;
    if (i < 2) return i == 0 ? first_ : second_;
    return (first_ + i * second_) % kLargestPrime;
  }

 private:
  Probes(uint64_t first, uint64_t second, bool sip) : first_(first), second_(second), sip_(sip) {}

  uint64_t first_, second_;
  bool sip_;
};

}  // namespace kvasir::bloom
