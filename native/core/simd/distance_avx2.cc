// Distance kernels for AVX2 with F16C.
#include "simd/sets.h"

#ifdef KVASIR_X86
#include <immintrin.h>

#define KVASIR_TARGET __attribute__((target("avx2,f16c,popcnt")))

namespace kvasir::simd {
namespace {

using Floats = float __attribute__((vector_size(32)));
using Sums = int32_t __attribute__((vector_size(32)));
using Words = int16_t __attribute__((vector_size(32)));

KVASIR_TARGET inline __m128i load_half(const uint8_t* p) {
  return _mm_loadu_si128(reinterpret_cast<const __m128i*>(p));
}
KVASIR_TARGET inline Floats load_float16(const uint8_t* p) { return _mm256_cvtph_ps(load_half(p)); }
KVASIR_TARGET inline Floats load_bfloat16(const uint8_t* p) {
  return reinterpret_cast<Floats>(reinterpret_cast<Sums>(_mm256_cvtepu16_epi32(load_half(p))) << 16);
}
KVASIR_TARGET inline Words load_int8(const uint8_t* p) {
  return reinterpret_cast<Words>(_mm256_cvtepi8_epi16(load_half(p)));
}
KVASIR_TARGET inline Words load_uint8(const uint8_t* p) {
  return reinterpret_cast<Words>(_mm256_cvtepu8_epi16(load_half(p)));
}
KVASIR_TARGET inline Sums multiply_add(Sums sums, Words a, Words b) {
  return sums + reinterpret_cast<Sums>(
                    _mm256_madd_epi16(reinterpret_cast<__m256i>(a), reinterpret_cast<__m256i>(b)));
}

}  // namespace
}  // namespace kvasir::simd

#include "simd/distance_inl.h"

namespace kvasir::simd {
namespace {

KVASIR_TARGET inline __m256i load_whole(const uint8_t* p) {
  return _mm256_loadu_si256(reinterpret_cast<const __m256i*>(p));
}

// The instruction multiplies unsigned bytes with signed ones, so the signs of `a` move to `b`.
KVASIR_TARGET inline Sums multiply_bytes(__m256i a, __m256i b) {
  const __m256i pairs = _mm256_maddubs_epi16(_mm256_abs_epi8(a), _mm256_sign_epi8(b, a));
  return reinterpret_cast<Sums>(_mm256_madd_epi16(pairs, _mm256_set1_epi16(1)));
}

KVASIR_TARGET int64_t scaled_dot(const uint8_t* a, const uint8_t* b, size_t n) {
  constexpr size_t kStep = sizeof(__m256i);
  if (n < kStep) return sum_bytes<int8_t, false>(a, b, n);
  // The first step takes what does not fill a register.
  const size_t first = (n - 1) % kStep + 1;
  const __m256i positions =
      _mm256_setr_epi64x(0x0706050403020100, 0x0f0e0d0c0b0a0908, 0x1716151413121110, 0x1f1e1d1c1b1a1918);
  const __m256i taken = _mm256_cmpgt_epi8(_mm256_set1_epi8(static_cast<char>(first)), positions);
  Sums sums = multiply_bytes(_mm256_and_si256(load_whole(a), taken), load_whole(b));
#pragma GCC unroll 4
  for (size_t i = first; i < n; i += kStep) sums += multiply_bytes(load_whole(a + i), load_whole(b + i));
  int32_t total = 0;
  for (size_t lane = 0; lane < sizeof(Sums) / 4; lane++) total += sums[lane];
  return total;
}

}  // namespace

constinit const DistanceKernels kAvx2Distances = [] {
  DistanceKernels kernels = kDistances;
  kernels.scaled_dot = scaled_dot;
  return kernels;
}();

}  // namespace kvasir::simd
#endif
