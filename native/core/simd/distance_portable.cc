// Distance kernels in the compiler's generic vectors of 16 bytes.
#include <cstring>

#include "simd/sets.h"

#define KVASIR_TARGET

namespace kvasir::simd {
namespace {

using Floats = float __attribute__((vector_size(16)));
using Bits = uint32_t __attribute__((vector_size(16)));
using Sums = int32_t __attribute__((vector_size(16)));
using Words = int16_t __attribute__((vector_size(16)));

inline Bits load_halves(const uint8_t* p) {
  uint16_t h[4];
  memcpy(h, p, sizeof h);
  return Bits{h[0], h[1], h[2], h[3]};
}
// Moves the exponent and the fraction into place; the multiplication corrects the exponent's bias.
inline Floats load_float16(const uint8_t* p) {
  const Bits h = load_halves(p);
  return reinterpret_cast<Floats>((h & 0x8000) << 16 | (h & 0x7fff) << 13) * 0x1p112f;
}
inline Floats load_bfloat16(const uint8_t* p) { return reinterpret_cast<Floats>(load_halves(p) << 16); }

template <class Bytes>
inline Words widen(const uint8_t* p) {
  Bytes bytes;
  memcpy(&bytes, p, sizeof bytes);
  return __builtin_convertvector(bytes, Words);
}
using SignedBytes = int8_t __attribute__((vector_size(8)));
using UnsignedBytes = uint8_t __attribute__((vector_size(8)));
inline Words load_int8(const uint8_t* p) { return widen<SignedBytes>(p); }
inline Words load_uint8(const uint8_t* p) { return widen<UnsignedBytes>(p); }

inline Sums multiply_add(Sums sums, Words a, Words b) {
  for (int i = 0; i < 4; i++) sums[i] += a[i] * b[i] + a[i + 4] * b[i + 4];
  return sums;
}

}  // namespace
}  // namespace kvasir::simd

#include "simd/distance_inl.h"

const kvasir::simd::DistanceKernels kvasir::simd::kPortableDistances = kDistances;
