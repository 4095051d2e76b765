// INCRBYFLOAT computes in x86's long double, which has 64 significant bits. On arm64 that type has 113, so
// each result is rounded to 64 there, and all builds give the same digits.
#pragma once

#include <algorithm>
#include <cmath>
#include <limits>

namespace kvasir {

inline constexpr int kExtendedDigits = 64;
inline constexpr bool kIsLongDoubleWider = std::numeric_limits<long double>::digits > kExtendedDigits;

// `value` is rounded already, so a tie may not be one. `error()` then returns a number with the sign of the
// exact value minus `value`.
template <typename Error>
long double round_to_extended(long double value, const Error& error) {
  if (!kIsLongDoubleWider || !std::isfinite(value)) return value;
  int exponent = 0;
  std::frexp(value, &exponent);
  const int unit = std::max(exponent, std::numeric_limits<long double>::min_exponent) - kExtendedDigits;
  long double units = std::ldexp(value, -unit);
  if (units - std::floor(units) == 0.5L) {
    const long double side = error();
    if (side != 0) units += std::copysign(0.5L, side);
  }
  return std::ldexp(std::nearbyint(units), unit);
}

inline long double add_extended(long double a, long double b) {
  const long double sum = a + b;
  // Knuth's TwoSum.
  return round_to_extended(sum, [&] {
    const long double part_of_b = sum - a;
    return (a - (sum - part_of_b)) + (b - part_of_b);
  });
}

}  // namespace kvasir
