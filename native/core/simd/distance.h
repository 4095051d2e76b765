// Dot products and distances of vectors, one set per instruction set (simd/kernels.h).
//
// All sets give the same bits. Component i of a float vector is added to partial sum i % 32, with the product
// rounded first (-ffp-contract=off), and the partial sums are folded in halves. Components are little-endian
// and finite, and need no alignment.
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
  // Like int8.dot, for components that are never -128.
  int64_t (*scaled_dot)(const uint8_t* a, const uint8_t* b, size_t n);
  // The number of bits that differ in n words of 64 bits.
  uint64_t (*hamming)(const uint8_t* a, const uint8_t* b, size_t n);
};

}  // namespace kvasir::simd
