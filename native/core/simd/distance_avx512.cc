// Distance kernels for AVX-512.
#include "simd/sets.h"

#ifdef KVASIR_X86
#include <immintrin.h>

#define KVASIR_TARGET __attribute__((target("avx512f,avx512bw,avx512vl,avx512vpopcntdq,popcnt")))

namespace kvasir::simd {
namespace {

using Floats = float __attribute__((vector_size(64)));
using Sums = int32_t __attribute__((vector_size(64)));
using Words = int16_t __attribute__((vector_size(64)));

KVASIR_TARGET inline __m256i load_half(const uint8_t* p) {
  return _mm256_loadu_si256(reinterpret_cast<const __m256i*>(p));
}
KVASIR_TARGET inline Floats load_float16(const uint8_t* p) {
  return _mm512_maskz_cvtph_ps(0xffff, load_half(p));
}
KVASIR_TARGET inline Floats load_bfloat16(const uint8_t* p) {
  return reinterpret_cast<Floats>(reinterpret_cast<Sums>(_mm512_maskz_cvtepu16_epi32(0xffff, load_half(p)))
                                  << 16);
}
KVASIR_TARGET inline Words load_int8(const uint8_t* p) {
  return reinterpret_cast<Words>(_mm512_cvtepi8_epi16(load_half(p)));
}
KVASIR_TARGET inline Words load_uint8(const uint8_t* p) {
  return reinterpret_cast<Words>(_mm512_cvtepu8_epi16(load_half(p)));
}
KVASIR_TARGET inline Sums multiply_add(Sums sums, Words a, Words b) {
  return sums + reinterpret_cast<Sums>(
                    _mm512_madd_epi16(reinterpret_cast<__m512i>(a), reinterpret_cast<__m512i>(b)));
}

}  // namespace
}  // namespace kvasir::simd

#include "simd/distance_inl.h"

const kvasir::simd::DistanceKernels kvasir::simd::kAvx512Distances = kDistances;
#endif
