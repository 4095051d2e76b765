// Formats doubles with the digits of Grisu2 (Florian Loitsch, "Printing Floating-Point Numbers Quickly and
// Accurately with Integers", PLDI 2010): scale the value's rounding interval by a 64-bit power of ten, then
// take the shortest decimal inside it.
//
// std::to_chars is no substitute. It gives other digits for about one double in a thousand. Clients and DEBUG
// DIGEST compare these digits with Valkey's, which also fixes the choice of powers and the treatment of ties
// below.
#include <algorithm>
#include <array>
#include <bit>
#include <cmath>
#include <cstdlib>
#include <cstring>
#include <numbers>

#include "base/math/numbers.h"
#include "base/math/powers_of_ten.h"

namespace kvasir {
namespace {

constexpr int kSmallestScale = -308;
constexpr int kScaleStep = 8;
constexpr auto kScaleFactors = [] {
  std::array<ScaleFactor, 80> factors{};
  for (size_t i = 0; i < factors.size(); i++)
    factors[i] = make_scale_factor(kSmallestScale + static_cast<int>(i) * kScaleStep);
  return factors;
}();

// The smallest factor that leaves at most 60 fraction bits in a 64-bit multiple of 2^binary_exponent.
const ScaleFactor& scale_factor_for(int binary_exponent) {
  constexpr double kDigitsPerBit = std::numbers::ln2 / std::numbers::ln10;
  const double needed = (-61 - binary_exponent) * kDigitsPerBit;
  return kScaleFactors[static_cast<size_t>(std::ceil((needed - kSmallestScale) / kScaleStep))];
}

// Fixed-point multiples of 10^decimal_exponent. Any number from low to high parses to the same double.
struct RoundingInterval {
  uint64_t low, value, high;
  int fraction_bits;
  int decimal_exponent;
};

// v is finite and positive.
RoundingInterval rounding_interval(double v) {
  constexpr uint64_t kImplicitBit = uint64_t{1} << 52;
  const auto bits = std::bit_cast<uint64_t>(v);
  const int exponent_field = static_cast<int>(bits >> 52);
  const uint64_t significand = bits % kImplicitBit + (exponent_field > 0 ? kImplicitBit : 0);

  const int shift = std::countl_zero(significand);
  const int binary_exponent = std::max(exponent_field, 1) - 1075 - shift;
  const uint64_t value = significand << shift;
  // Half the distance to the adjacent doubles, which are twice as dense below a power of two.
  const uint64_t above = uint64_t{1} << (shift - 1);
  const uint64_t below = significand == kImplicitBit ? above / 2 : above;

  const ScaleFactor& factor = scale_factor_for(binary_exponent);
  const auto scale = [&](uint64_t x) {
    return static_cast<uint64_t>(((Uint128{x} * factor.significand >> 63) + 1) >> 1);
  };
  // Scaling errs by less than one unit, so each bound moves inwards by one.
  return {scale(value - below) + 1, scale(value), scale(value + above) - 1,
          -(binary_exponent + factor.binary_exponent + 64), -factor.decimal_exponent};
}

// digits x 10^exponent
struct ShortDecimal {
  uint64_t digits;
  int exponent;
};

// Among the decimals of the interval that have the fewest digits, the one nearest to its value.
ShortDecimal shortest_decimal(const RoundingInterval& interval) {
  const int point = interval.fraction_bits;
  int exponent = interval.decimal_exponent;

  // Scale the interval up until it is sure to hold an integer. The candidates are those in (before, last].
  const uint64_t width = interval.high - interval.low;
  // 1233/4096 is just below log10(2), so this is never too many.
  const int places = std::max(point - static_cast<int>(std::bit_width(width)), 0) * 1233 >> 12;
  uint64_t zoom = kPowersOfTen[static_cast<size_t>(places)];
  for (exponent -= places; width * zoom >> point == 0; exponent--) zoom *= 10;
  const auto zoomed = [zoom](uint64_t x, int bits) {
    return static_cast<uint64_t>(Uint128{x} * zoom >> bits);
  };
  const bool low_is_whole = std::countr_zero(interval.low) >= point;
  uint64_t before = zoomed(interval.low, point) - (low_is_whole ? 1 : 0);
  uint64_t last = zoomed(interval.high, point);
  uint64_t twice_value = zoomed(interval.value, point - 1);

  // Drop trailing digits for as long as a candidate remains. Once there is only one, those are its zeros.
  for (; last - before > 1 && before / 10 < last / 10; exponent++) {
    before /= 10;
    last /= 10;
    twice_value /= 10;
  }
  uint64_t digits = std::clamp((twice_value + 1) / 2, before + 1, last);
  const auto drop_zeros = [&](int count, uint64_t divisor) {
    for (; digits % divisor == 0; exponent += count) digits /= divisor;
  };
  drop_zeros(8, 100000000);
  drop_zeros(2, 100);
  drop_zeros(1, 10);
  return {digits, exponent};
}

// Writes the `count` digits with the decimal point after `whole` of them, padding with at most eight zeros on
// either side.
[[gnu::always_inline]] inline char* write_positional(char* out, uint64_t digits, int count, int whole) {
  if (whole <= 0) {
    memcpy(out, "0.00000000", 10);
    out += 2 - whole;
    return out + format_u64(out, digits);
  }
  if (whole >= count) {
    memset(out + format_u64(out, digits), '0', 8);
    return out + whole;
  }
  format_u64(out + 1, digits);
  char moved = '.';
  for (int i = whole; i > 0; i--) std::swap(moved, out[i]);
  out[0] = moved;
  return out + count + 1;
}

// Uses positional notation if the number has at most seven trailing zeros or six decimals, or lies in [0.001,
// 10000). Otherwise uses an exponent.
char* write_short_decimal(char* out, const ShortDecimal& decimal) {
  const uint64_t digits = decimal.digits;
  const auto count = static_cast<int>(decimal_digits(digits));
  const int magnitude = decimal.exponent + count - 1;
  if ((decimal.exponent >= -6 && decimal.exponent <= 7) || std::abs(magnitude) <= 3)
    return write_positional(out, digits, count, magnitude + 1);
  out = std::copy_n(magnitude < 0 ? "e-" : "e+", 2, write_positional(out, digits, count, 1));
  return out + format_u64(out, static_cast<uint64_t>(std::abs(magnitude)));
}

}  // namespace

size_t format_double(char* out, double v) {
  constexpr double kSafe = 4611686018427387904.0;  // 2^62
  if (v >= -kSafe && v <= kSafe) {
    const auto i = static_cast<int64_t>(v);
    if (static_cast<double>(i) == v && (i != 0 || !std::signbit(v))) return format_i64(out, i);
  }
  return format_double_short(out, v);
}

[[gnu::flatten]] size_t format_double_short(char* out, double v) {
  if (v != v) {
    memcpy(out, "nan", 3);
    return 3;
  }
  char* p = out;
  if (std::signbit(v)) {
    *p++ = '-';
    v = -v;
  }
  if (v == 0) {
    *p++ = '0';
  } else if (std::isinf(v)) {
    memcpy(p, "inf", 3);
    p += 3;
  } else {
    p = write_short_decimal(p, shortest_decimal(rounding_interval(v)));
  }
  return static_cast<size_t>(p - out);
}

}  // namespace kvasir
