#include "types/bloom/probes.h"

#include "base/hashing/hash.h"
#include "base/hashing/murmur.h"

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
