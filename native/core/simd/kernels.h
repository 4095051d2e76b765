// The loops over bits, vectors and HyperLogLog registers, one set per instruction set: portable code, SSE4.2
// with POPCNT, AVX2, AVX-512 with BW and VL, AVX-512 with VBMI, VPOPCNTDQ and GFNI too, and NEON.
//
// The set is chosen at process start from the CPU's features (AVX counts as absent if the operating system
// does not save its registers); select() overrides the choice. All sets give identical results for any
// alignment and length, and never access bytes outside their arguments. Nothing here is synchronized, so call
// select() only on the thread that runs commands.
//
// Dense registers are 16,384 numbers of 6 bits, packed without gaps from the lowest bit of each byte upwards;
// raw ones are a byte each.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "base/strings/slice.h"

namespace kvasir::simd {

inline constexpr size_t kHllRegisters = 16384;
inline constexpr size_t kHllDenseBytes = kHllRegisters * 6 / 8;
inline constexpr size_t kHllValues = 64;  // possible values of a register

struct DistanceKernels;

struct Kernels {
  const char* name;
  // The number of set bits.
  uint64_t (*popcount)(const uint8_t* p, size_t n);
  // The number of leading bytes that equal `value`.
  size_t (*prefix_of)(const uint8_t* p, size_t n, uint8_t value);
  // out = a op b; out may be a or b, but must not partly overlap either.
  void (*bit_and)(uint8_t* out, const uint8_t* a, const uint8_t* b, size_t n);
  void (*bit_or)(uint8_t* out, const uint8_t* a, const uint8_t* b, size_t n);
  void (*bit_xor)(uint8_t* out, const uint8_t* a, const uint8_t* b, size_t n);
  void (*bit_not)(uint8_t* out, const uint8_t* a, size_t n);
  // Sets each raw register (all below 64) to the maximum of itself and its counterparts in n dense arrays.
  void (*hll_merge)(uint8_t* raw, const uint8_t* const* dense, size_t n);
  // Raw registers, all below 64, to dense ones.
  void (*hll_pack)(uint8_t* dense, const uint8_t* raw);
  // How many registers have each value. Raw registers must be below 64.
  void (*hll_count_dense)(const uint8_t* dense, uint32_t* histogram);
  void (*hll_count_raw)(const uint8_t* raw, uint32_t* histogram);
  const DistanceKernels* distances;
};

// The sets that this CPU supports, from slowest to fastest.
std::span<const Kernels* const> available();

// Selects a set by name, or the fastest for "auto". Returns false if that set is not available.
bool select(Slice name);

namespace detail {
extern const Kernels* active;
}
inline const Kernels& kernels() { return *detail::active; }

}  // namespace kvasir::simd
