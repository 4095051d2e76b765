// Sixteen bytes a step with one table per byte position (Kounavis and Berry, 2008, widened). On x86-64,
// longer inputs are first folded by carry-less multiplication (Gopal et al., 2009).
#include "base/hashing/crc64.h"

#include <array>
#include <cstring>

#ifdef __x86_64__
#include <cpuid.h>
#include <immintrin.h>
#endif

namespace kvasir {
namespace {

constexpr uint64_t kReflectedPolynomial = 0x95ac9329ac4bc9b5u;

using Tables = std::array<std::array<uint64_t, 256>, 16>;

// tables[k][b]: the CRC of byte b followed by k zero bytes.
Tables make_tables() {
  Tables t;
  for (size_t b = 0; b < 256; b++) {
    uint64_t c = b;
    for (int i = 0; i < 8; i++) c = (c & 1) != 0 ? (c >> 1) ^ kReflectedPolynomial : c >> 1;
    t[0][b] = c;
  }
  for (size_t k = 1; k < 16; k++) {
    for (size_t b = 0; b < 256; b++) t[k][b] = (t[k - 1][b] >> 8) ^ t[0][t[k - 1][b] & 0xff];
  }
  return t;
}

uint64_t load64(const unsigned char* p) {
  uint64_t v;
  memcpy(&v, p, 8);
  return v;
}

uint64_t crc_by_tables(uint64_t crc, const unsigned char* p, size_t size) {
  static const Tables t = make_tables();
  for (; size >= 16; p += 16, size -= 16) {
    const uint64_t x = crc ^ load64(p);
    const uint64_t y = load64(p + 8);
    uint64_t c = 0;
    for (unsigned i = 0; i < 8; i++) c ^= t[15 - i][(x >> (8 * i)) & 0xff] ^ t[7 - i][(y >> (8 * i)) & 0xff];
    crc = c;
  }
  for (; size > 0; p++, size--) crc = (crc >> 8) ^ t[0][(crc ^ *p) & 0xff];
  return crc;
}

#ifdef __x86_64__
constexpr size_t kFoldedBytes = 64;

bool has_carryless_multiply() {
  static const bool has = [] {
    unsigned a = 0, b = 0, c = 0, d = 0;
    return __get_cpuid(1, &a, &b, &c, &d) != 0 && (c & bit_PCLMUL) != 0;
  }();
  return has;
}

// x to the power of `n`, modulo the polynomial, with its bits reflected.
consteval int64_t power_of_x(int n) {
  uint64_t c = uint64_t{1} << 63;
  for (; n > 0; n--) c = (c & 1) != 0 ? (c >> 1) ^ kReflectedPolynomial : c >> 1;
  return static_cast<int64_t>(c);
}

// Adds to `later` a block that has the same effect on the CRC as `block` has, kBits before it.
template <int kBits>
[[gnu::target("pclmul")]] inline __m128i fold_into(__m128i block, __m128i later) {
  const __m128i factors = _mm_set_epi64x(power_of_x(kBits - 1), power_of_x(kBits + 63));
  const __m128i low = _mm_clmulepi64_si128(block, factors, 0x00);
  return _mm_xor_si128(_mm_xor_si128(low, _mm_clmulepi64_si128(block, factors, 0x11)), later);
}

// Precondition: size >= kFoldedBytes.
[[gnu::target("pclmul")]] uint64_t crc_by_folding(uint64_t crc, const unsigned char* p, size_t size) {
  const auto next = [&p] {
    p += 16;
    return _mm_loadu_si128(reinterpret_cast<const __m128i*>(p - 16));
  };
  const unsigned char* const end = p + size;
  __m128i a = _mm_xor_si128(next(), _mm_cvtsi64_si128(static_cast<int64_t>(crc)));
  __m128i b = next();
  __m128i c = next();
  __m128i d = next();
  while (end - p >= 64) {
    a = fold_into<512>(a, next());
    b = fold_into<512>(b, next());
    c = fold_into<512>(c, next());
    d = fold_into<512>(d, next());
  }
  a = fold_into<128>(fold_into<128>(fold_into<128>(a, b), c), d);
  while (end - p >= 16) a = fold_into<128>(a, next());
  unsigned char folded[16];
  _mm_storeu_si128(reinterpret_cast<__m128i*>(folded), a);
  return crc_by_tables(crc_by_tables(0, folded, sizeof folded), p, static_cast<size_t>(end - p));
}
#endif

}  // namespace

uint64_t crc64(uint64_t crc, const void* data, size_t size) {
  const auto* const p = static_cast<const unsigned char*>(data);
#ifdef __x86_64__
  if (size >= kFoldedBytes && has_carryless_multiply()) return crc_by_folding(crc, p, size);
#endif
  return crc_by_tables(crc, p, size);
}

}  // namespace kvasir
