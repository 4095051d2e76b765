// Appleby's MurmurHash64A and MurmurHash2, which are in the public domain. File formats depend on them.
#pragma once

#include "base/hashing/hash.h"

namespace kvasir {

inline constexpr uint64_t kMurmur64Factor = 0xc6a4a7935bd1e995;

inline uint64_t seeded_murmur64(Slice item, uint64_t seed) {
  uint64_t h = seed ^ (item.size * kMurmur64Factor);
  size_t at = 0;
  for (; at + 8 <= item.size; at += 8) {
    const uint64_t k = hash_detail::load64(item.data + at) * kMurmur64Factor;
    h = (h ^ ((k ^ k >> 47) * kMurmur64Factor)) * kMurmur64Factor;
  }
  if (at < item.size) h = (h ^ hash_detail::load_tail(item.data + at, item.size - at)) * kMurmur64Factor;
  h = (h ^ h >> 47) * kMurmur64Factor;
  return h ^ h >> 47;
}

inline uint32_t murmur2(Slice item, uint32_t seed) {
  constexpr uint32_t kFactor = 0x5bd1e995;
  const auto word = [&](size_t at, size_t n) {
    return static_cast<uint32_t>(hash_detail::load_tail(item.data + at, n));
  };
  uint32_t h = seed ^ static_cast<uint32_t>(item.size);
  size_t at = 0;
  for (; at + 4 <= item.size; at += 4) {
    const uint32_t k = word(at, 4) * kFactor;
    h = (h * kFactor) ^ ((k ^ k >> 24) * kFactor);
  }
  if (at < item.size) h = (h ^ word(at, item.size - at)) * kFactor;
  h = (h ^ h >> 13) * kFactor;
  return h ^ h >> 15;
}

}  // namespace kvasir
