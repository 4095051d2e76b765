// Distance kernels for NEON.
#include "simd/sets.h"

#ifdef KVASIR_ARM64
#include <arm_neon.h>

#define KVASIR_TARGET

namespace kvasir::simd {
namespace {

using Floats = float32x4_t;
using Sums = int32x4_t;
using Words = int16x8_t;

inline Floats load_float16(const uint8_t* p) { return vcvt_f32_f16(vreinterpret_f16_u8(vld1_u8(p))); }
inline Floats load_bfloat16(const uint8_t* p) {
  return vreinterpretq_f32_u32(vshll_n_u16(vreinterpret_u16_u8(vld1_u8(p)), 16));
}
inline Words load_int8(const uint8_t* p) { return vmovl_s8(vreinterpret_s8_u8(vld1_u8(p))); }
inline Words load_uint8(const uint8_t* p) { return vreinterpretq_s16_u16(vmovl_u8(vld1_u8(p))); }
inline Sums multiply_add(Sums sums, Words a, Words b) {
  return vaddq_s32(sums, vmlal_high_s16(vmull_s16(vget_low_s16(a), vget_low_s16(b)), a, b));
}

}  // namespace
}  // namespace kvasir::simd

#include "simd/distance_inl.h"

const kvasir::simd::DistanceKernels kvasir::simd::kNeonDistances = kDistances;
#endif
