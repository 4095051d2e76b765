// Dot products and distances of vectors, one set per instruction set (simd/kernels.h).
//
// All sets give the same bits. Component i of a float vector is added to partial sum i % 32, with the product
// rounded first, and the partial sums are folded in halves. Components are little-endian and finite, and need
// no alignment.
#pragma once

#include <cstddef>
#include <cstdint>

namespace kvasir::simd {

struct DistanceKernels {
  template <class Sum>
  struct Pair {
    // n is the number of components; at most 65,536 if they are integers.
    Sum (*dot)(const uint8_t* a, const uint8_t* b, size_t n);
    Sum (*squared_distance)(const uint8_t* a, const uint8_t* b, size_t n);
  };
  Pair<float> float32, float16, bfloat16;
  Pair<int64_t> int8, uint8;
  // The number of bits that differ in n words of 64 bits.
  uint64_t (*hamming)(const uint8_t* a, const uint8_t* b, size_t n);
};

// Keeps the compiler from fusing a product with the addition that follows, which only some CPUs can do.
template <class T>
[[gnu::always_inline]] inline T unfused(T product) {
#if defined(__x86_64__)
  asm("" : "+x"(product));
#elif defined(__aarch64__)
  asm("" : "+w"(product));
#else
  asm("" : "+m"(product));
#endif
  return product;
}

}  // namespace kvasir::simd
