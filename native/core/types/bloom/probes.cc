#include "types/bloom/probes.h"

#include "base/hashing/hash.h"

namespace kvasir::bloom {

namespace {

using hash_detail::load64;
using hash_detail::load_tail;

// Hashes the item's length as eight bytes, and then the item.
uint64_t sip13(Slice item, const char* key) {
  hash_detail::SipState state({load64(key), load64(key + 8)});
  state.block(item.size);
  size_t at = 0;
  for (; at + 8 <= item.size; at += 8) state.block(load64(item.data + at));
  state.block(load_tail(item.data + at, item.size - at) | (uint64_t{item.size} + 8) << 56);
  state.v2 ^= 0xff;
  for (int i = 0; i < 3; i++) state.round();
  return state.v0 ^ state.v1 ^ state.v2 ^ state.v3;
}

// Both Murmur hashes are Appleby's, in the public domain.
constexpr uint64_t kMurmur64Factor = 0xc6a4a7935bd1e995;

uint64_t seeded_murmur64(Slice item, uint64_t seed) {
  uint64_t h = seed ^ (item.size * kMurmur64Factor);
  size_t at = 0;
  for (; at + 8 <= item.size; at += 8) {
    const uint64_t k = load64(item.data + at) * kMurmur64Factor;
    h = (h ^ ((k ^ k >> 47) * kMurmur64Factor)) * kMurmur64Factor;
  }
  if (at < item.size) h = (h ^ load_tail(item.data + at, item.size - at)) * kMurmur64Factor;
  h = (h ^ h >> 47) * kMurmur64Factor;
  return h ^ h >> 47;
}

uint32_t murmur2(Slice item, uint32_t seed) {
  constexpr uint32_t kFactor = 0x5bd1e995;
  const auto word = [&](size_t at, size_t n) { return static_cast<uint32_t>(load_tail(item.data + at, n)); };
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

}  // namespace

Probes Probes::sip(Slice item, const Seed& seed) {
  return {sip13(item, seed.data()), sip13(item, seed.data() + 16), true};
}

Probes Probes::murmur64(Slice item) {
  const uint64_t first = seeded_murmur64(item, kMurmur64Factor);
  return {first, seeded_murmur64(item, first), false};
}

Probes Probes::murmur32(Slice item) {
  const uint32_t first = murmur2(item, 0x9747b28c);
  return {first, murmur2(item, first), false};
}

}  // namespace kvasir::bloom
