// The distance kernels, written once for vectors of any width, so that every set adds in the same order.
//
// A set's file includes this after defining, in an anonymous namespace:
//
//   KVASIR_TARGET                   the attribute that enables its instructions
//   Floats, Sums, Words             registers of floats, of 32-bit integers and of 16-bit integers
//   load_float16(p), load_bfloat16(p), load_int8(p), load_uint8(p)
//   multiply_add(sums, a, b)        adds two products of Words to each sum
#pragma once

#include <cstring>
#include <type_traits>

#include "simd/distance.h"

namespace kvasir::simd {
namespace {

using Floats4 = float __attribute__((vector_size(16)));

KVASIR_TARGET inline Floats load_float32(const uint8_t* p) {
  Floats v;
  memcpy(&v, p, sizeof v);
  return v;
}

template <bool kDifference>
KVASIR_TARGET inline Floats term(Floats a, Floats b) {
  return kDifference ? (a - b) * (a - b) : a * b;
}

template <Floats (*kLoad)(const uint8_t*), size_t kSize, bool kDifference>
KVASIR_TARGET float sum_floats(const uint8_t* a, const uint8_t* b, size_t n) {
  constexpr size_t kRegisters = 32 * sizeof(float) / sizeof(Floats);
  constexpr size_t kStep = sizeof(Floats) / sizeof(float) * kSize;
  Floats sums[kRegisters] = {};
  size_t left = n * kSize;
  for (; left >= kRegisters * kStep; left -= kRegisters * kStep) {
#pragma GCC unroll 8
    for (size_t r = 0; r < kRegisters; r++) {
      sums[r] += term<kDifference>(kLoad(a), kLoad(b));
      a += kStep;
      b += kStep;
    }
  }
#pragma GCC unroll 8
  for (size_t r = 0; r < kRegisters; r++) {
    if (left >= (r + 1) * kStep) {
      sums[r] += term<kDifference>(kLoad(a + r * kStep), kLoad(b + r * kStep));
    } else if (left > r * kStep) {
      uint8_t padded_a[kStep] = {}, padded_b[kStep] = {};
      memcpy(padded_a, a + r * kStep, left % kStep);
      memcpy(padded_b, b + r * kStep, left % kStep);
      sums[r] += term<kDifference>(kLoad(padded_a), kLoad(padded_b));
    }
  }
  Floats4 q[8];
  memcpy(q, sums, sizeof q);
  const Floats4 four = ((q[0] + q[4]) + (q[2] + q[6])) + ((q[1] + q[5]) + (q[3] + q[7]));
  return (four[0] + four[2]) + (four[1] + four[3]);
}

template <class T, bool kDifference>
KVASIR_TARGET int64_t sum_bytes(const uint8_t* a, const uint8_t* b, size_t n) {
  constexpr size_t kStep = sizeof(Words) / 2;
  constexpr auto kLoad = std::is_signed_v<T> ? load_int8 : load_uint8;
  Sums sums = {};
  size_t i = 0;
#pragma GCC unroll 2
  for (; i + kStep <= n; i += kStep) {
    const Words x = kLoad(a + i), y = kLoad(b + i);
    sums = kDifference ? multiply_add(sums, x - y, x - y) : multiply_add(sums, x, y);
  }
  int64_t total = 0;
  for (size_t lane = 0; lane < sizeof(Sums) / 4; lane++) total += sums[lane];
  for (; i < n; i++) {
    const T x = static_cast<T>(a[i]), y = static_cast<T>(b[i]);
    total += kDifference ? (x - y) * (x - y) : x * y;
  }
  return total;
}

KVASIR_TARGET inline uint64_t hamming(const uint8_t* a, const uint8_t* b, size_t n) {
  uint64_t total = 0;
  for (size_t i = 0; i < n; i++) {
    uint64_t x, y;
    memcpy(&x, a + 8 * i, 8);
    memcpy(&y, b + 8 * i, 8);
    total += static_cast<uint64_t>(__builtin_popcountll(x ^ y));
  }
  return total;
}

constexpr DistanceKernels kDistances = {
    .float32 = {sum_floats<load_float32, 4, false>, sum_floats<load_float32, 4, true>},
    .float16 = {sum_floats<load_float16, 2, false>, sum_floats<load_float16, 2, true>},
    .bfloat16 = {sum_floats<load_bfloat16, 2, false>, sum_floats<load_bfloat16, 2, true>},
    .int8 = {sum_bytes<int8_t, false>, sum_bytes<int8_t, true>},
    .uint8 = {sum_bytes<uint8_t, false>, sum_bytes<uint8_t, true>},
    .scaled_dot = sum_bytes<int8_t, false>,
    .hamming = hamming,
};

}  // namespace
}  // namespace kvasir::simd
