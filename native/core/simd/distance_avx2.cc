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

const kvasir::simd::DistanceKernels kvasir::simd::kAvx2Distances = kDistances;
#endif
