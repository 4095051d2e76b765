// Keyed hashing for tables with client-chosen keys: SipHash-1-2 (Aumasson and Bernstein, 2012; one round per
// block, two at the end). The seed is random per process, to resist hash flooding.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>

#include "base/strings/slice.h"

namespace kvasir {

struct HashSeed {
  uint64_t k0;
  uint64_t k1;
};

namespace hash_detail {

static_assert(std::endian::native == std::endian::little, "blocks are read little-endian");

inline uint64_t load64(const char* p) {
  uint64_t v;
  memcpy(&v, p, 8);
  return v;
}

// The last n < 8 bytes as a little-endian number, without reading beyond them.
inline uint64_t load_tail(const char* p, size_t n) {
  if (n >= 4) {
    uint32_t low;
    uint32_t high;
    memcpy(&low, p, 4);
    memcpy(&high, p + n - 4, 4);
    return low | (static_cast<uint64_t>(high) << ((n - 4) * 8));
  }
  if (n == 0) return 0;
  const auto at = [p](size_t i) { return static_cast<uint64_t>(static_cast<unsigned char>(p[i])); };
  return at(0) | (at(n / 2) << (n / 2 * 8)) | (at(n - 1) << ((n - 1) * 8));
}

struct SipState {
  uint64_t v0, v1, v2, v3;

  explicit SipState(const HashSeed& s)
      : v0(s.k0 ^ 0x736f6d6570736575u),
        v1(s.k1 ^ 0x646f72616e646f6du),
        v2(s.k0 ^ 0x6c7967656e657261u),
        v3(s.k1 ^ 0x7465646279746573u) {}

  void round() {
    v0 += v1;
    v2 += v3;
    v1 = std::rotl(v1, 13) ^ v0;
    v3 = std::rotl(v3, 16) ^ v2;
    v0 = std::rotl(v0, 32);
    v2 += v1;
    v0 += v3;
    v1 = std::rotl(v1, 17) ^ v2;
    v3 = std::rotl(v3, 21) ^ v0;
    v2 = std::rotl(v2, 32);
  }
  void block(uint64_t m) {
    v3 ^= m;
    round();
    v0 ^= m;
  }
  uint64_t finish() {
    v2 ^= 0xff;
    round();
    round();
    return v0 ^ v1 ^ v2 ^ v3;
  }
};

[[gnu::always_inline]] inline uint64_t sip12(const char* p, size_t n, SipState st) {
  uint64_t last = static_cast<uint64_t>(n) << 56;
  if (n < 8) {
    last |= load_tail(p, n);
  } else {
    const char* const last_word = p + n - 8;
    // Two shifts, because one of 64 bits is undefined.
    last |= load64(last_word) >> 8 >> (~n % 8 * 8);
    do {
      st.block(load64(p));
      p += 8;
    } while (p <= last_word);
  }
  st.block(last);
  return st.finish();
}

// Hashes with the process's seed.
uint64_t seeded_sip12(const char* p, size_t n);

}  // namespace hash_detail

// The seed is random from the start of the process; a configured one has to be set before the first table
// exists.
void set_hash_seed(const HashSeed& seed);

[[gnu::always_inline]] inline uint64_t hash_bytes(const Slice& s) {
  return hash_detail::seeded_sip12(s.data, s.size);
}
inline uint64_t hash_bytes(const Slice& s, const HashSeed& seed) {
  return hash_detail::sip12(s.data, s.size, hash_detail::SipState(seed));
}

// Returns `known` if it is nonzero, and otherwise computes the hash.
inline uint64_t hash_bytes(const Slice& s, uint64_t known) { return known != 0 ? known : hash_bytes(s); }

}  // namespace kvasir
