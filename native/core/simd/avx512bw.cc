// Kernels for the AVX-512 of Skylake and Cascade Lake, which lacks VBMI and VPOPCNTDQ. Merging and packing
// registers would need a second shuffle for each vector, so they use AVX2, as the distances do.
//
// Masked-out bytes are not touched, so that a load may reach beyond the last byte of a page.
#include "simd/sets.h"

#ifdef KVASIR_X86
#include <immintrin.h>

#if defined(__GNUC__) && !defined(__clang__)
// gcc 12 warns about the "undefined" vectors inside its own intrinsics (gcc bug 105593).
#pragma GCC diagnostic ignored "-Wuninitialized"
#pragma GCC diagnostic ignored "-Wmaybe-uninitialized"
#endif

#define KVASIR_TARGET __attribute__((target("avx512f,avx512bw,avx512vl,popcnt,bmi")))

namespace kvasir::simd {

namespace {

KVASIR_TARGET inline __m512i load(const uint8_t* p) { return _mm512_loadu_si512(p); }
KVASIR_TARGET inline void store(uint8_t* p, __m512i v) { _mm512_storeu_si512(p, v); }
// A mask for the first n bytes. Precondition: n < 64.
inline __mmask64 first(size_t n) { return (uint64_t{1} << n) - 1; }

using Vector = __m512i;
constexpr uint8_t kFirstIndex = 0x70;  // a shuffle gives 0 for an index from 0x80 on
KVASIR_TARGET inline Vector look_up(const uint8_t* table, Vector indexes) {
  return _mm512_shuffle_epi8(_mm512_broadcast_i32x4(_mm_loadu_si128(reinterpret_cast<const __m128i*>(table))),
                             indexes);
}
KVASIR_TARGET inline bool any_outside(Vector indexes) { return _mm512_movepi8_mask(indexes) != 0; }
KVASIR_TARGET inline uint32_t sum_bytes(Vector v) {
  return static_cast<uint32_t>(_mm512_reduce_add_epi64(_mm512_sad_epu8(v, _mm512_setzero_si512())));
}

// A bitwise full adder: adds a and b to *sum and returns the carry.
KVASIR_TARGET inline Vector add_bits(Vector* sum, Vector a, Vector b) {
  // The carry is a if a equals b, and otherwise the inverse of the new sum. Unlike a majority of the three
  // inputs, that needs no copy of the old sum.
  constexpr int kParity = 0x96, kCarry = 0xd4;
  *sum = _mm512_ternarylogic_epi64(*sum, a, b, kParity);
  return _mm512_ternarylogic_epi64(a, b, *sum, kCarry);
}

// The popcount of each 64-bit lane.
KVASIR_TARGET inline Vector count_lanes(Vector v) {
  static constexpr uint8_t kBits[16] = {0, 1, 1, 2, 1, 2, 2, 3, 1, 2, 2, 3, 2, 3, 3, 4};
  const Vector half = _mm512_set1_epi8(15);
  const Vector bytes =
      _mm512_add_epi8(look_up(kBits, v & half), look_up(kBits, _mm512_srli_epi16(v, 4) & half));
  return _mm512_sad_epu8(bytes, _mm512_setzero_si512());
}

// Adds 2^kLevel vectors to the binary counters in `digits`, and returns the carry out of digit kLevel - 1.
template <unsigned kLevel>
[[gnu::always_inline]] KVASIR_TARGET inline Vector add_lines(const uint8_t* p, Vector* digits) {
  if constexpr (kLevel == 0) {
    return load(p);
  } else {
    const Vector a = add_lines<kLevel - 1>(p, digits);
    const Vector b = add_lines<kLevel - 1>(p + (sizeof(Vector) << (kLevel - 1)), digits);
    return add_bits(&digits[kLevel - 1], a, b);
  }
}

// Harley-Seal, as in avx2.cc, which also takes short inputs and those that exceed the caches.
KVASIR_TARGET uint64_t popcount(const uint8_t* p, size_t n) {
  constexpr unsigned kLevels = 4;
  constexpr size_t kStep = sizeof(Vector) << kLevels;
  if (n < 2 * kStep || n >= kStreamsFrom) return kAvx2.popcount(p, n);
  // The bytes before the first whole cache line are the counters' initial value.
  const size_t head = -reinterpret_cast<uintptr_t>(p) & 63;
  Vector digits[kLevels] = {_mm512_maskz_loadu_epi8(first(head), p)};
  Vector total = _mm512_setzero_si512();
  for (p += head, n -= head; n >= kStep; p += kStep, n -= kStep)
    total += count_lanes(add_lines<kLevels>(p, digits));
  for (unsigned level = kLevels; level-- > 0;) total += total + count_lanes(digits[level]);
  return static_cast<uint64_t>(_mm512_reduce_add_epi64(total)) + kAvx2.popcount(p, n);
}

KVASIR_TARGET size_t count_prefix(const uint8_t* p, size_t n, uint8_t value) {
  const __m512i all = _mm512_set1_epi8(static_cast<char>(value));
  size_t i = 0;
  for (; i + 256 <= n; i += 256) {
    const __m512i x =
        _mm512_or_si512(_mm512_xor_si512(load(p + i), all), _mm512_xor_si512(load(p + i + 64), all));
    const __m512i y =
        _mm512_or_si512(_mm512_xor_si512(load(p + i + 128), all), _mm512_xor_si512(load(p + i + 192), all));
    const __m512i other = _mm512_or_si512(x, y);
    if (_mm512_test_epi64_mask(other, other) != 0) break;
  }
  for (; i + 64 <= n; i += 64) {
    const __mmask64 other = _mm512_cmpneq_epi8_mask(load(p + i), all);
    if (other != 0) return i + static_cast<size_t>(__builtin_ctzll(other));
  }
  if (i == n) return n;
  const __mmask64 rest = first(n - i);
  const __mmask64 other = _mm512_mask_cmpneq_epi8_mask(rest, _mm512_maskz_loadu_epi8(rest, p + i), all);
  return other == 0 ? n : i + static_cast<size_t>(__builtin_ctzll(other));
}

struct And {
  KVASIR_TARGET static __m512i apply(__m512i x, __m512i y) { return _mm512_and_si512(x, y); }
};
struct Or {
  KVASIR_TARGET static __m512i apply(__m512i x, __m512i y) { return _mm512_or_si512(x, y); }
};
struct Xor {
  KVASIR_TARGET static __m512i apply(__m512i x, __m512i y) { return _mm512_xor_si512(x, y); }
};

template <class Op>
KVASIR_TARGET void combine(uint8_t* out, const uint8_t* a, const uint8_t* b, size_t n) {
  size_t i = 0;
  for (; i + 64 <= n; i += 64) store(out + i, Op::apply(load(a + i), load(b + i)));
  if (i == n) return;
  const __mmask64 rest = first(n - i);
  _mm512_mask_storeu_epi8(
      out + i, rest, Op::apply(_mm512_maskz_loadu_epi8(rest, a + i), _mm512_maskz_loadu_epi8(rest, b + i)));
}

KVASIR_TARGET void invert(uint8_t* out, const uint8_t* a, size_t n) {
  const __m512i ones = _mm512_set1_epi8(-1);
  size_t i = 0;
  for (; i + 64 <= n; i += 64) store(out + i, _mm512_xor_si512(load(a + i), ones));
  if (i == n) return;
  const __mmask64 rest = first(n - i);
  _mm512_mask_storeu_epi8(out + i, rest, _mm512_xor_si512(_mm512_maskz_loadu_epi8(rest, a + i), ones));
}

void hll_merge(uint8_t* raw, const uint8_t* const* dense, size_t n) { kAvx2.hll_merge(raw, dense, n); }
void hll_pack(uint8_t* dense, const uint8_t* raw) { kAvx2.hll_pack(dense, raw); }

}  // namespace
}  // namespace kvasir::simd

#include "simd/histogram_inl.h"

namespace kvasir::simd {

namespace avx512bw {
size_t prefix_of(const uint8_t* p, size_t n, uint8_t value) { return count_prefix(p, n, value); }
void bit_and(uint8_t* out, const uint8_t* a, const uint8_t* b, size_t n) { combine<And>(out, a, b, n); }
void bit_or(uint8_t* out, const uint8_t* a, const uint8_t* b, size_t n) { combine<Or>(out, a, b, n); }
void bit_xor(uint8_t* out, const uint8_t* a, const uint8_t* b, size_t n) { combine<Xor>(out, a, b, n); }
void bit_not(uint8_t* out, const uint8_t* a, size_t n) { invert(out, a, n); }
}  // namespace avx512bw

const Kernels kAvx512Bw = {"avx512bw",  popcount,        count_prefix,  combine<And>,
                           combine<Or>, combine<Xor>,    invert,        hll_merge,
                           hll_pack,    hll_count_dense, hll_count_raw, &kAvx2Distances};

}  // namespace kvasir::simd
#endif
