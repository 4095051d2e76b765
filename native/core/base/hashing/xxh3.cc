#include "base/hashing/xxh3.h"

#include <array>
#include <bit>
#include <cstring>

#include "base/check.h"

namespace kvasir::xxh3 {

namespace {

constexpr uint64_t kPrime32[] = {0x9E3779B1, 0x85EBCA77, 0xC2B2AE3D};
constexpr uint64_t kPrime64[] = {0x9E3779B185EBCA87, 0xC2B2AE3D27D4EB4F, 0x165667B19E3779F9,
                                 0x85EBCA77C2B2AE63, 0x27D4EB2F165667C5};
constexpr uint64_t kPrimeMix[] = {0x165667919E3779F9, 0x9FB21C651E98DF25};
constexpr uint8_t kSecret[192] = {
    0xb8, 0xfe, 0x6c, 0x39, 0x23, 0xa4, 0x4b, 0xbe, 0x7c, 0x01, 0x81, 0x2c, 0xf7, 0x21, 0xad, 0x1c,
    0xde, 0xd4, 0x6d, 0xe9, 0x83, 0x90, 0x97, 0xdb, 0x72, 0x40, 0xa4, 0xa4, 0xb7, 0xb3, 0x67, 0x1f,
    0xcb, 0x79, 0xe6, 0x4e, 0xcc, 0xc0, 0xe5, 0x78, 0x82, 0x5a, 0xd0, 0x7d, 0xcc, 0xff, 0x72, 0x21,
    0xb8, 0x08, 0x46, 0x74, 0xf7, 0x43, 0x24, 0x8e, 0xe0, 0x35, 0x90, 0xe6, 0x81, 0x3a, 0x26, 0x4c,
    0x3c, 0x28, 0x52, 0xbb, 0x91, 0xc3, 0x00, 0xcb, 0x88, 0xd0, 0x65, 0x8b, 0x1b, 0x53, 0x2e, 0xa3,
    0x71, 0x64, 0x48, 0x97, 0xa2, 0x0d, 0xf9, 0x4e, 0x38, 0x19, 0xef, 0x46, 0xa9, 0xde, 0xac, 0xd8,
    0xa8, 0xfa, 0x76, 0x3f, 0xe3, 0x9c, 0x34, 0x3f, 0xf9, 0xdc, 0xbb, 0xc7, 0xc7, 0x0b, 0x4f, 0x1d,
    0x8a, 0x51, 0xe0, 0x4b, 0xcd, 0xb4, 0x59, 0x31, 0xc8, 0x9f, 0x7e, 0xc9, 0xd9, 0x78, 0x73, 0x64,
    0xea, 0xc5, 0xac, 0x83, 0x34, 0xd3, 0xeb, 0xc3, 0xc5, 0x81, 0xa0, 0xff, 0xfa, 0x13, 0x63, 0xeb,
    0x17, 0x0d, 0xdd, 0x51, 0xb7, 0xf0, 0xda, 0x49, 0xd3, 0x16, 0x55, 0x26, 0x29, 0xd4, 0x68, 0x9e,
    0x2b, 0x16, 0xbe, 0x58, 0x7d, 0x47, 0xa1, 0xfc, 0x8f, 0xf8, 0xb8, 0xd1, 0x7a, 0xd0, 0x31, 0xce,
    0x45, 0xcb, 0x3a, 0x8f, 0x95, 0x16, 0x04, 0x28, 0xaf, 0xd7, 0xfb, 0xca, 0xbb, 0x4b, 0x40, 0x7e};

template <class Word = uint64_t>
uint64_t load(const uint8_t* p) {
  static_assert(std::endian::native == std::endian::little);
  Word word;
  memcpy(&word, p, sizeof word);
  return word;
}

uint64_t secret(size_t offset) { return load(kSecret + offset); }

Hash128 multiply(uint64_t a, uint64_t b) {
  const unsigned __int128 product = static_cast<unsigned __int128>(a) * b;
  return {static_cast<uint64_t>(product), static_cast<uint64_t>(product >> 64)};
}

uint64_t fold_product(uint64_t a, uint64_t b) {
  const Hash128 product = multiply(a, b);
  return product.low ^ product.high;
}

uint64_t xorshift(uint64_t x, int bits) { return x ^ (x >> bits); }
uint64_t avalanche(uint64_t x) { return xorshift(xorshift(x, 37) * kPrimeMix[0], 32); }
uint64_t avalanche_xxh64(uint64_t x) {
  return xorshift(xorshift(xorshift(x, 33) * kPrime64[1], 29) * kPrime64[2], 32);
}

uint64_t hash_small(const uint8_t* p, size_t n) {
  if (n == 0) return avalanche_xxh64(secret(56) ^ secret(64));
  if (n <= 3) {
    const uint64_t bytes = p[n - 1] | n << 8 | uint64_t{p[0]} << 16 | uint64_t{p[n / 2]} << 24;
    return avalanche_xxh64(bytes ^ static_cast<uint32_t>(secret(0) ^ secret(4)));
  }
  if (n <= 8) {
    uint64_t x = (load<uint32_t>(p) << 32 | load<uint32_t>(p + n - 4)) ^ secret(8) ^ secret(16);
    x = (x ^ std::rotl(x, 49) ^ std::rotl(x, 24)) * kPrimeMix[1];
    return xorshift((x ^ ((x >> 35) + n)) * kPrimeMix[1], 28);
  }
  const uint64_t head = load(p) ^ secret(24) ^ secret(32);
  const uint64_t tail = load(p + n - 8) ^ secret(40) ^ secret(48);
  return avalanche(n + __builtin_bswap64(head) + tail + fold_product(head, tail));
}

uint64_t mix16(const void* data, size_t secret_offset) {
  const auto* p = static_cast<const uint8_t*>(data);
  return fold_product(load(p) ^ secret(secret_offset), load(p + 8) ^ secret(secret_offset + 8));
}

uint64_t hash_medium(const uint8_t* p, size_t n) {
  uint64_t sum = n * kPrime64[0];
  if (n <= 128) {
    for (size_t at = 0; 2 * at < n; at += 16)
      sum += mix16(p + at, 2 * at) + mix16(p + n - at - 16, 2 * at + 16);
    return avalanche(sum);
  }
  for (size_t at = 0; at < 128; at += 16) sum += mix16(p + at, at);
  sum = avalanche(sum);
  for (size_t at = 128; at + 16 <= n; at += 16) sum += mix16(p + at, at - 125);
  return avalanche(sum + mix16(p + n - 16, 119));
}

Hash128 hash_large(const uint8_t* p, size_t n) {
  constexpr size_t kStripe = 64, kStripesPerBlock = 16;
  std::array lanes = {kPrime32[2], kPrime64[0], kPrime64[1], kPrime64[2],
                      kPrime64[3], kPrime32[1], kPrime64[4], kPrime32[0]};
  const auto add_stripe = [&lanes](const uint8_t* stripe, size_t secret_offset) {
    for (size_t i = 0; i < lanes.size(); i++) {
      const uint64_t keyed = load(stripe + 8 * i) ^ secret(secret_offset + 8 * i);
      lanes[i] += load(stripe + 8 * (i ^ 1)) + (keyed & UINT32_MAX) * (keyed >> 32);
    }
  };
  for (size_t stripe = 0; stripe < (n - 1) / kStripe; stripe++) {
    add_stripe(p + stripe * kStripe, stripe % kStripesPerBlock * 8);
    if ((stripe + 1) % kStripesPerBlock != 0) continue;
    for (size_t i = 0; i < lanes.size(); i++)
      lanes[i] = (xorshift(lanes[i], 47) ^ secret(128 + 8 * i)) * kPrime32[0];
  }
  add_stripe(p + n - kStripe, 121);
  const auto merge = [&lanes](uint64_t sum, size_t secret_offset) {
    for (size_t i = 0; i < lanes.size(); i += 2) sum += mix16(&lanes[i], secret_offset + 8 * i);
    return avalanche(sum);
  };
  return {merge(n * kPrime64[0], 11), merge(~(n * kPrime64[1]), 117)};
}

Hash128 hash128_small(const uint8_t* p, size_t n) {
  if (n <= 8) {
    const uint64_t keyed = (load<uint32_t>(p) | load<uint32_t>(p + n - 4) << 32) ^ secret(16) ^ secret(24);
    Hash128 m = multiply(keyed, kPrime64[0] + (n << 2));
    m.high += m.low << 1;
    return {xorshift(xorshift(m.low ^ (m.high >> 3), 35) * kPrimeMix[1], 28), avalanche(m.high)};
  }
  const uint64_t tail = load(p + n - 8);
  const uint64_t keyed = tail ^ secret(48) ^ secret(56);
  Hash128 m = multiply(load(p) ^ tail ^ secret(32) ^ secret(40), kPrime64[0]);
  m.low += (n - 1) << 54;
  m.high += keyed + (keyed & UINT32_MAX) * (kPrime32[1] - 1);
  const Hash128 h = multiply(m.low ^ __builtin_bswap64(m.high), kPrime64[1]);
  return {avalanche(h.low), avalanche(h.high + m.high * kPrime64[1])};
}

Hash128 hash128_medium(const uint8_t* p, size_t n) {
  Hash128 sum{n * kPrime64[0], 0};
  const auto mix32 = [&sum](const uint8_t* a, const uint8_t* b, size_t secret_offset) {
    sum.low = (sum.low + mix16(a, secret_offset)) ^ (load(b) + load(b + 8));
    sum.high = (sum.high + mix16(b, secret_offset + 16)) ^ (load(a) + load(a + 8));
  };
  if (n <= 128) {
    for (size_t i = (n + 31) / 32; i > 0; i--) mix32(p + 16 * (i - 1), p + n - 16 * i, 32 * (i - 1));
  } else {
    for (size_t at = 0; at < 128; at += 32) mix32(p + at, p + at + 16, at);
    sum = {avalanche(sum.low), avalanche(sum.high)};
    for (size_t at = 128; at + 32 <= n; at += 32) mix32(p + at, p + at + 16, at - 125);
    mix32(p + n - 16, p + n - 32, 103);
  }
  return {avalanche(sum.low + sum.high),
          0 - avalanche(sum.low * kPrime64[0] + sum.high * kPrime64[3] + n * kPrime64[1])};
}

}  // namespace

uint64_t hash(Slice input) {
  const auto* p = reinterpret_cast<const uint8_t*>(input.data);
  if (input.size <= 16) return hash_small(p, input.size);
  return input.size <= 240 ? hash_medium(p, input.size) : hash_large(p, input.size).low;
}

Hash128 hash128(Slice input) {
  CHECK(input.size >= 4);
  const auto* p = reinterpret_cast<const uint8_t*>(input.data);
  if (input.size <= 16) return hash128_small(p, input.size);
  return input.size <= 240 ? hash128_medium(p, input.size) : hash_large(p, input.size);
}

}  // namespace kvasir::xxh3
