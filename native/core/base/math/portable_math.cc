#include "base/math/portable_math.h"

#include <array>
#include <cmath>
#include <limits>
#include <numbers>

namespace kvasir {

namespace {

// The unevaluated sum of two doubles, of which `high` is the rounded value (Dekker 1971).
struct DoubleDouble {
  double high = 0;
  double low = 0;

  static DoubleDouble sum_of(double a, double b) {
    const double sum = a + b;
    const double part_of_b = sum - a;
    return {sum, (a - (sum - part_of_b)) + (b - part_of_b)};
  }
  DoubleDouble operator+(DoubleDouble other) const {
    const DoubleDouble sum = sum_of(high, other.high);
    return sum_of(sum.high, sum.low + (low + other.low));
  }
  DoubleDouble operator*(DoubleDouble other) const {
    const double product = high * other.high;
    return sum_of(product, std::fma(high, other.high, -product) + (high * other.low + low * other.high));
  }
  DoubleDouble operator/(DoubleDouble other) const {
    const double quotient = high / other.high;
    return sum_of(quotient, (*this + other * DoubleDouble{-quotient}).high / other.high);
  }
};

constexpr DoubleDouble kWideLn2{std::numbers::ln2, 0x1.abc9e3b39803fp-56};
// After so many terms, those of both series are below 2^-100 of the sum.
constexpr int kSeriesTerms = 22;
// Beyond this, e^x is zero or infinite as a double.
constexpr double kLargestExponent = 750;

bool has_finite_log(double x) { return x > 0 && std::isfinite(x); }

// Those of 2 artanh(z) / z as a series in z^2, from the highest power down.
std::array<DoubleDouble, kSeriesTerms + 1> artanh_coefficients() {
  std::array<DoubleDouble, kSeriesTerms + 1> all;
  int power = kSeriesTerms;
  for (DoubleDouble& coefficient : all) coefficient = DoubleDouble{2} / DoubleDouble{2.0 * power-- + 1};
  return all;
}

// With x = 2^k m and m near 1, this is k ln 2 + 2 artanh((m - 1) / (m + 1)).
DoubleDouble wide_log(double x) {
  int k = 0;
  double m = std::frexp(x, &k);
  if (m < std::numbers::sqrt2 / 2) {
    m *= 2;
    k--;
  }
  const DoubleDouble z = DoubleDouble{m - 1} / DoubleDouble::sum_of(m, 1);
  const DoubleDouble square = z * z;
  DoubleDouble series;
  static const auto coefficients = artanh_coefficients();
  for (const DoubleDouble coefficient : coefficients) series = series * square + coefficient;
  return kWideLn2 * DoubleDouble{static_cast<double>(k)} + z * series;
}

// With x = k ln 2 + r and a small r, this is 2^k e^r.
double wide_exp(DoubleDouble x) {
  const double k = std::round(x.high / kWideLn2.high);
  const DoubleDouble r = x + kWideLn2 * DoubleDouble{-k};
  DoubleDouble series{1};
  for (int i = kSeriesTerms; i > 0; i--) series = DoubleDouble{1} + series * r / DoubleDouble{1.0 * i};
  return std::ldexp(series.high, static_cast<int>(k));
}

double exp_beyond_range(double x) { return x > 0 ? std::numeric_limits<double>::infinity() : 0; }

}  // namespace

// The special cases have exact results, and come from the C library. Its long double functions have the same
// symbol version in every glibc.
double portable_log(double x) { return has_finite_log(x) ? wide_log(x).high : static_cast<double>(logl(x)); }

double portable_log2(double x) { return has_finite_log(x) ? (wide_log(x) / kWideLn2).high : portable_log(x); }

double portable_exp(double x) {
  if (std::isnan(x)) return x;
  return std::abs(x) > kLargestExponent ? exp_beyond_range(x) : wide_exp({x});
}

double portable_pow(double x, double y) {
  const double base = std::abs(x);
  if (!has_finite_log(base) || base == 1 || !std::isfinite(y) || (x < 0 && y != std::trunc(y)))
    return static_cast<double>(powl(x, y));
  const double sign = x < 0 && y / 2 != std::trunc(y / 2) ? -1 : 1;
  // An integer power that fits 64 bits may lie exactly between two doubles, where only the exact value rounds
  // to the even one.
  if (base == std::trunc(base) && y == std::trunc(y) && y >= 0) {
    long double exact = 1;
    for (int i = 0; i < y && exact < 0x1p64L; i++) exact *= base;
    if (exact < 0x1p63L) return sign * static_cast<double>(exact);
  }
  const DoubleDouble log = wide_log(base);
  const double rough = log.high * y;
  return sign *
         (std::abs(rough) > kLargestExponent ? exp_beyond_range(rough) : wide_exp(log * DoubleDouble{y}));
}

}  // namespace kvasir
