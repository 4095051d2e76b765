// The histogram of HyperLogLog registers, written once for vectors of any width.
//
// Nearly all registers lie in a window of 16 values that starts at the smallest. A table lookup turns each
// register into a byte with one bit for each of eight values, and carry-save adders count the bits by
// position. Two such passes cover the window. The few registers above it are counted one by one.
//
// A set's file includes this after defining, in an anonymous namespace:
//
//   KVASIR_TARGET            the attribute that enables its instructions
//   Vector                   its type of integer register
//   kFirstIndex              the index of a table's first entry, a multiple of 16
//   look_up(table, indexes)  the entries of a table of 16 bytes; 0 for an index up to 63 past the first entry
//                            that is outside the table
//   any_outside(indexes)     whether there is such an index
//   add_bits(&sum, a, b)     a bitwise full adder that returns the carry
//   sum_bytes(v)
//   hll_merge                see Kernels
#pragma once

#include <algorithm>
#include <cstring>

#include "simd/kernels.h"

namespace kvasir::simd {
namespace {

using Bytes = uint8_t __attribute__((vector_size(sizeof(Vector))));
using BytePairs = uint16_t __attribute__((vector_size(sizeof(Vector))));

constexpr unsigned kWindow = 16;
constexpr unsigned kAdderLevels = 4;
constexpr size_t kRoundBytes = sizeof(Vector) << kAdderLevels;
static_assert(kHllRegisters / kRoundBytes <= UINT8_MAX, "a byte counts one carry per round");

KVASIR_TARGET inline Bytes load_bytes(const uint8_t* p) {
  Bytes v;
  memcpy(&v, p, sizeof v);
  return v;
}

// The table indexes of registers, for a window that starts at `least`.
KVASIR_TARGET inline Vector indexes_of(Bytes registers, uint8_t least) {
  return reinterpret_cast<Vector>(registers + static_cast<uint8_t>(kFirstIndex - least));
}

KVASIR_TARGET inline Bytes bit_of_each_byte(Vector v, unsigned bit) {
  return reinterpret_cast<Bytes>(reinterpret_cast<BytePairs>(v) >> bit) & 1;
}

// Adds 2^kLevel vectors to the binary counters in `digits`, and returns the carry out of digit kLevel - 1.
template <unsigned kLevel>
[[gnu::always_inline]] KVASIR_TARGET inline Vector add_vectors(const uint8_t* p, const uint8_t* table,
                                                               uint8_t least, Vector* digits) {
  if constexpr (kLevel == 0) {
    return look_up(table, indexes_of(load_bytes(p), least));
  } else {
    const Vector a = add_vectors<kLevel - 1>(p, table, least, digits);
    const Vector b = add_vectors<kLevel - 1>(p + (sizeof(Vector) << (kLevel - 1)), table, least, digits);
    return add_bits(&digits[kLevel - 1], a, b);
  }
}

// Sets counts[i] to the number of registers whose table entry has bit i.
KVASIR_TARGET inline void count_eight_values(const uint8_t* raw, const uint8_t* table, uint8_t least,
                                             uint32_t* counts) {
  Vector digits[kAdderLevels] = {};
  Bytes carries[8] = {};
  for (size_t at = 0; at < kHllRegisters; at += kRoundBytes) {
    const Vector carry = add_vectors<kAdderLevels>(raw + at, table, least, digits);
#pragma GCC unroll 8
    for (unsigned bit = 0; bit < 8; bit++) carries[bit] += bit_of_each_byte(carry, bit);
  }
#pragma GCC unroll 8
  for (unsigned bit = 0; bit < 8; bit++) {
    Bytes rest = {};
    for (unsigned level = kAdderLevels; level-- > 0;) rest += rest + bit_of_each_byte(digits[level], bit);
    counts[bit] = (sum_bytes(reinterpret_cast<Vector>(carries[bit])) << kAdderLevels) +
                  sum_bytes(reinterpret_cast<Vector>(rest));
  }
}

// Counts those of a round's registers that are above the window.
KVASIR_TARGET inline void count_above_window(const uint8_t* round, uint8_t least, uint32_t* histogram) {
  for (const uint8_t* p = round; p != round + kRoundBytes; p += sizeof(Vector)) {
    if (!any_outside(indexes_of(load_bytes(p), least))) continue;
    for (size_t i = 0; i < sizeof(Vector); i++) {
      if (p[i] >= least + kWindow) histogram[p[i] % kHllValues]++;
    }
  }
}

KVASIR_TARGET inline void hll_count_raw(const uint8_t* raw, uint32_t* histogram) {
  constexpr size_t kRounds = kHllRegisters / kRoundBytes;
  Bytes lowest = load_bytes(raw), highest[kRounds];
  for (size_t round = 0; round < kRounds; round++) {
    Bytes high = {};
#pragma GCC unroll 16
    for (size_t at = 0; at < kRoundBytes; at += sizeof(Vector)) {
      const Bytes v = load_bytes(raw + round * kRoundBytes + at);
      lowest = v < lowest ? v : lowest;
      high = v > high ? v : high;
    }
    highest[round] = high;
  }
  uint8_t lanes[sizeof lowest];
  memcpy(lanes, &lowest, sizeof lanes);
  uint8_t least = kHllValues - kWindow;
  for (const uint8_t lane : lanes) least = std::min(least, lane);

  static constexpr uint8_t kLowerHalf[kWindow] = {1, 2, 4, 8, 16, 32, 64, 128};
  static constexpr uint8_t kUpperHalf[kWindow] = {0, 0, 0, 0, 0, 0, 0, 0, 1, 2, 4, 8, 16, 32, 64, 128};
  std::fill_n(histogram, kHllValues, 0);
  count_eight_values(raw, kLowerHalf, least, histogram + least);
  count_eight_values(raw, kUpperHalf, least, histogram + least + 8);
  for (size_t round = 0; round < kRounds; round++) {
    if (any_outside(indexes_of(highest[round], least)))
      count_above_window(raw + round * kRoundBytes, least, histogram);
  }
}

KVASIR_TARGET inline void hll_count_dense(const uint8_t* dense, uint32_t* histogram) {
  alignas(64) uint8_t raw[kHllRegisters] = {};
  hll_merge(raw, &dense, 1);
  hll_count_raw(raw, histogram);
}

}  // namespace
}  // namespace kvasir::simd
