// Kernels for the AVX-512 of Skylake and Cascade Lake, which lacks VBMI and VPOPCNTDQ. These processors lower
// their clock for 512-bit instructions. Only the popcount of long inputs gains more than that costs, so the
// other kernels are those of AVX2.
#include "simd/sets.h"

#ifdef KVASIR_X86
#include <immintrin.h>

#define KVASIR_TARGET __attribute__((target("avx512f,avx512bw,avx512vl,popcnt,bmi")))

namespace kvasir::simd {

namespace {

KVASIR_TARGET inline __m512i load(const uint8_t* p) { return _mm512_loadu_si512(p); }
// A mask for the first n bytes. Precondition: n < 64.
inline __mmask64 first(size_t n) { return (uint64_t{1} << n) - 1; }

using Vector = __m512i;
KVASIR_TARGET inline Vector look_up(const uint8_t* table, Vector indexes) {
  return _mm512_shuffle_epi8(_mm512_broadcast_i32x4(_mm_loadu_si128(reinterpret_cast<const __m128i*>(table))),
                             indexes);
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
  constexpr size_t kLongFrom = 16 * 1024;
  if (n < kLongFrom || n >= kStreamsFrom) return kAvx2.popcount(p, n);
  // The bytes before the first whole cache line are the counters' initial value.
  const size_t head = -reinterpret_cast<uintptr_t>(p) & 63;
  Vector digits[kLevels] = {_mm512_maskz_loadu_epi8(first(head), p)};
  Vector total = _mm512_setzero_si512();
  for (p += head, n -= head; n >= kStep; p += kStep, n -= kStep)
    total += count_lanes(add_lines<kLevels>(p, digits));
  for (unsigned level = kLevels; level-- > 0;) total += total + count_lanes(digits[level]);
  return static_cast<uint64_t>(_mm512_reduce_add_epi64(total)) + kAvx2.popcount(p, n);
}

}  // namespace

const Kernels kAvx512Bw = [] {
  Kernels set = kAvx2;
  set.name = "avx512bw";
  set.popcount = popcount;
  return set;
}();

}  // namespace kvasir::simd
#endif
