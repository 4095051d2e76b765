// The kernel sets, shared with the dispatcher and with each other: a set reuses a simpler set's kernel where
// its own instructions do not help.
#pragma once

#include "simd/distance.h"
#include "simd/kernels.h"

#if defined(__x86_64__)
#define KVASIR_X86 1
#elif defined(__aarch64__)
#define KVASIR_ARM64 1
#endif

namespace kvasir::simd {

extern const Kernels kPortable;
extern const DistanceKernels kPortableDistances;
#ifdef KVASIR_X86
extern const Kernels kSse42, kAvx2, kAvx512Bw, kAvx512;
extern const DistanceKernels kAvx2Distances, kAvx512Distances;
#endif
#ifdef KVASIR_ARM64
extern const Kernels kNeon;
extern const DistanceKernels kNeonDistances;
#endif

// Inputs of this size exceed the caches, and are read as several interleaved streams. The CPU prefetches each
// stream separately, and a single stream cannot saturate memory bandwidth.
inline constexpr size_t kStreamsFrom = size_t{16} << 20;
// The length of each of n streams, a multiple of 4096 / n. The length is an odd number of pages plus a
// fraction of a page, so that streams neither compete for the same cache sets nor cross page boundaries at
// the same time.
constexpr size_t stream_bytes(size_t size, size_t n) {
  constexpr size_t kPage = 4096;
  return ((size / n / kPage - 2) | 1) * kPage + kPage / n;
}

namespace portable {
uint64_t popcount(const uint8_t* p, size_t n);
size_t prefix_of(const uint8_t* p, size_t n, uint8_t value);
void bit_and(uint8_t* out, const uint8_t* a, const uint8_t* b, size_t n);
void bit_or(uint8_t* out, const uint8_t* a, const uint8_t* b, size_t n);
void bit_xor(uint8_t* out, const uint8_t* a, const uint8_t* b, size_t n);
void bit_not(uint8_t* out, const uint8_t* a, size_t n);
void hll_count_dense(const uint8_t* dense, uint32_t* histogram);
void hll_count_raw(const uint8_t* raw, uint32_t* histogram);
}  // namespace portable

}  // namespace kvasir::simd
