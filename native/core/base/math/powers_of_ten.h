// Powers of ten as integers and in binary floating point, for parsing and formatting numbers.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>

namespace kvasir {

using Uint128 = unsigned __int128;

inline constexpr std::array<uint64_t, 20> kPowersOfTen = [] {
  std::array<uint64_t, 20> p{};
  uint64_t v = 1;
  for (uint64_t& x : p) {
    x = v;
    v *= 10;
  }
  return p;
}();

// 10^decimal_exponent, rounded to significand x 2^binary_exponent with the top bit set.
struct ScaleFactor {
  uint64_t significand;
  int binary_exponent;
  int decimal_exponent;
};

// Works with 124 bits, so that the truncation in each step stays far below the 64 bits that are kept.
constexpr ScaleFactor make_scale_factor(int decimal_exponent) {
  constexpr Uint128 kTopBit = Uint128{1} << 123;
  Uint128 value = kTopBit;
  int binary_exponent = -63;
  for (int i = std::max(decimal_exponent, -decimal_exponent); i > 0; i--) {
    value = decimal_exponent > 0 ? value * 10 : value / 10;
    const int excess = 4 - std::countl_zero(static_cast<uint64_t>(value >> 64));
    value = excess > 0 ? value >> excess : value << -excess;
    binary_exponent += excess;
  }
  return {static_cast<uint64_t>(((value >> 59) + 1) >> 1), binary_exponent, decimal_exponent};
}

}  // namespace kvasir
