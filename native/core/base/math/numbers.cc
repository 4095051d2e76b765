#include "base/math/numbers.h"

#include <locale.h>
#include <stdlib.h>

#include <algorithm>
#include <array>
#include <bit>
#include <cerrno>
#include <cfenv>
#include <cmath>
#include <cstdio>
#include <cstring>
#include <limits>
#include <string>

#include "base/math/extended_float.h"
#include "base/math/powers_of_ten.h"

namespace kvasir {
namespace {

bool is_digit(char c) { return c >= '0' && c <= '9'; }
bool is_c_space(char c) { return c == ' ' || (c >= '\t' && c <= '\r'); }

// The host program may have set a locale whose decimal point is a comma.
locale_t c_locale() {
  static const locale_t c = newlocale(LC_ALL_MASK, "C", nullptr);
  return c;
}
// Switches this thread to the C locale for a scope, since printf() has no variant that takes a locale.
class InCLocale {
 public:
  InCLocale() : before_(uselocale(c_locale())) {}
  ~InCLocale() { uselocale(before_); }
  InCLocale(const InCLocale&) = delete;
  InCLocale& operator=(const InCLocale&) = delete;

 private:
  locale_t before_;
};

constexpr int kMaxScale = 80;
constexpr auto kScaleByExponent = [] {
  std::array<ScaleFactor, 2 * kMaxScale + 1> factors{};
  for (size_t i = 0; i < factors.size(); i++) factors[i] = make_scale_factor(static_cast<int>(i) - kMaxScale);
  return factors;
}();

// Sets *out to w x 10^e, correctly rounded. False if e is beyond the table, or if the product is too near the
// middle between two doubles to tell.
bool scale_decimal(uint64_t w, int64_t e, double* out) {
  if (e == 0 || w == 0) {
    *out = static_cast<double>(w);
    return true;
  }
  if (e < -kMaxScale || e > kMaxScale) return false;
  const ScaleFactor& factor = kScaleByExponent[static_cast<size_t>(e + kMaxScale)];
  const int lead = std::countl_zero(w);
  // The factor is rounded and the product truncated, so the exact value is in (product - 1, product + 2).
  const auto product = static_cast<uint64_t>(Uint128{w << lead} * factor.significand >> 64);
  const int excess = 10 + static_cast<int>(product >> 63);
  const uint64_t half = uint64_t{1} << (excess - 1), rest = product & (2 * half - 1);
  if (rest == half || rest == half - 1) return false;
  // The significand's leading bit adds one to the exponent field, or two if the rounding has carried.
  const int exponent_field = factor.binary_exponent + 64 - lead + excess + 1074;
  *out = std::bit_cast<double>((static_cast<uint64_t>(exponent_field) << 52) + (product >> excess) +
                               (rest > half ? 1 : 0));
  return true;
}

// Any number of this many digits fits a uint64_t.
constexpr ptrdiff_t kExactDigits = 19;

// Appends the digits at p to *value, which may wrap around. Returns the position after them.
[[gnu::always_inline]] inline const char* read_digits(const char* p, const char* end, uint64_t* value) {
  uint64_t v = *value;
  for (; p != end; p++) {
    const uint64_t digit = static_cast<unsigned char>(*p) - uint64_t{'0'};
    if (digit > 9) break;
    v = v * 10 + digit;
  }
  *value = v;
  return p;
}

// The same, eight digits at a time while there are as many.
const char* read_many_digits(const char* p, const char* end, uint64_t* value) {
  static_assert(std::endian::native == std::endian::little);
  constexpr uint64_t kEach = 0x0101010101010101;
  for (; end - p >= 8; p += 8) {
    uint64_t v;
    memcpy(&v, p, sizeof v);
    v ^= kEach * '0';
    if (((v | (v + kEach * 6)) & kEach * 0xf0) != 0) break;  // a byte is above 9
    // Joins neighbours into numbers of two, four and eight digits.
    v = (v * 10 + (v >> 8)) & 0x00ff00ff00ff00ff;
    v = (v * 100 + (v >> 16)) & 0x0000ffff0000ffff;
    *value = *value * 100000000 + static_cast<uint32_t>(v * 10000 + (v >> 32));
  }
  return read_digits(p, end, value);
}

[[gnu::noinline]] bool parse_infinity(Slice word, bool negative, double* out) {
  if (!equals_nocase(word, "inf") && !equals_nocase(word, "infinity")) return false;
  *out = negative ? -std::numeric_limits<double>::infinity() : std::numeric_limits<double>::infinity();
  return true;
}

// Precondition: s is a decimal other than zero.
[[gnu::noinline]] bool parse_with_strtod(const Slice& s, double* out) {
  const double v = strtod_l(s.str().c_str(), nullptr, c_locale());
  if (v == 0 || std::isinf(v)) return false;
  *out = v;
  return true;
}

// Writes significand / 2^shift as "%.*f" does, but without trailing zeros or the sign of a zero.
// Preconditions: shift is in [1, 127], decimals in [1, 20], significand x 10^decimals fits 127 bits, and the
// decimals fit 64.
size_t format_binary_fraction(char* out, bool negative, uint64_t significand, int shift, unsigned decimals) {
  const Uint128 one = Uint128{1} << shift, unit = Uint128{kPowersOfTen[decimals - 1]} * 10;
  const Uint128 scaled = (significand & (one - 1)) * unit;
  auto whole = static_cast<uint64_t>(Uint128{significand} >> shift);
  auto fraction = static_cast<uint64_t>(scaled >> shift);
  if ((scaled & (one - 1)) + fraction % 2 > one / 2) fraction++;  // half to even
  if (fraction == unit) {
    whole++;
    fraction = 0;
  }
  char* p = out;
  if (negative && (whole != 0 || fraction != 0)) *p++ = '-';
  p += format_u64(p, whole);
  if (fraction != 0) {
    *p++ = '.';
    p = std::fill_n(p, decimals - decimal_digits(fraction), '0');
    p += format_u64(p, fraction);
    while (p[-1] == '0') p--;
  }
  return static_cast<size_t>(p - out);
}

}  // namespace

bool parse_i64(const Slice& s, int64_t* out) {
  const char* p = s.data;
  const char* const end = s.end();
  if (s.size == 0 || s.size > kInt64Chars) return false;
  if (s.size == 1 && *p == '0') {
    *out = 0;
    return true;
  }
  const bool negative = *p == '-';
  if (negative) p++;
  if (p == end || *p < '1' || *p > '9') return false;
  uint64_t v = 0;
  if (end - p > kExactDigits || read_digits(p, end, &v) != end) return false;
  constexpr auto kMax = static_cast<uint64_t>(std::numeric_limits<int64_t>::max());
  if (v > kMax + (negative ? 1 : 0)) return false;
  *out = static_cast<int64_t>(negative ? -v : v);
  return true;
}

bool parse_u64(const Slice& s, uint64_t* out) {
  int64_t i;
  if (parse_i64(s, &i)) {
    if (i < 0) return false;
    *out = static_cast<uint64_t>(i);
    return true;
  }
  const char* p = s.data;
  const char* const end = p + (s.size == 0 ? 0 : strnlen(p, s.size));
  while (p != end && is_c_space(*p)) p++;
  const bool negative = p != end && *p == '-';
  if (p != end && (*p == '-' || *p == '+')) p++;
  if (p == end) return false;
  uint64_t v = 0;
  for (; p != end; p++) {
    if (!is_digit(*p) || __builtin_mul_overflow(v, uint64_t{10}, &v) ||
        __builtin_add_overflow(v, static_cast<uint64_t>(*p - '0'), &v))
      return false;
  }
  *out = negative ? -v : v;
  return true;
}

[[gnu::flatten]] bool parse_double(const Slice& s, double* out) {
  const char* p = s.data;
  const char* const end = s.end();
  if (p == end) return false;
  const bool negative = *p == '-';
  if (*p == '-' || *p == '+') p++;

  const char* const first = p;
  uint64_t w = 0;
  p = read_digits(p, end, &w);
  ptrdiff_t digits = p - first;
  int64_t exponent = 0;
  if (p != end && *p == '.') {
    const char* const fraction = p + 1;
    p = read_many_digits(fraction, end, &w);
    digits += p - fraction;
    exponent = fraction - p;
  }
  if (digits == 0) return parse_infinity({first, static_cast<size_t>(end - first)}, negative, out);
  // Leading zeros do not count.
  for (const char* q = first; digits > kExactDigits && (*q == '0' || *q == '.'); q++)
    digits -= *q == '0' ? 1 : 0;
  if (p != end && (*p == 'e' || *p == 'E')) {
    p++;
    const bool down = p != end && *p == '-';
    if (p != end && (*p == '-' || *p == '+')) p++;
    if (p == end) return false;
    int64_t e = 0;
    for (; p != end && is_digit(*p); p++) {
      if (e < 1000000000) e = e * 10 + (*p - '0');
    }
    exponent += down ? -e : e;
  }
  if (p != end) return false;

  double v;
  if (digits > kExactDigits || !scale_decimal(w, exponent, &v)) return parse_with_strtod(s, out);
  *out = negative ? -v : v;
  return true;
}

bool parse_long_double(const Slice& s, long double* out) {
  if (s.size == 0 || s.size >= kLongDoubleChars || is_c_space(s[0])) return false;
  if (int64_t whole; parse_i64(s, &whole)) {
    *out = static_cast<long double>(whole);
    return true;
  }
  char buffer[kLongDoubleChars];
  memcpy(buffer, s.data, s.size);
  buffer[s.size] = 0;
  char* end = nullptr;
  const auto read = [&] {
#if defined(__GLIBC__)
    return strtold_l(buffer, &end, c_locale());
#else
    return strtold(buffer, &end);  // musl's decimal point is always '.'
#endif
  };
  errno = 0;
  const long double nearest = read();
  if (end != buffer + s.size || std::isnan(nearest)) return false;
  if (errno == ERANGE && (std::isinf(nearest) || nearest == 0)) return false;
  const long double v = round_to_extended(nearest, [&] {
    long double error = 0;
    for (const int direction : {FE_DOWNWARD, FE_UPWARD}) {
      std::fesetround(direction);
      error += read() - nearest;
    }
    std::fesetround(FE_TONEAREST);
    return error;
  });
  if (v != nearest && (std::isinf(v) || v == 0)) return false;
  *out = v;
  return true;
}

unsigned decimal_digits(uint64_t v) {
  // 1233/4096 is just above log10(2): the estimate is right or one too small.
  const auto bits = static_cast<unsigned>(64 - std::countl_zero(v | 1));
  const unsigned estimate = bits * 1233 >> 12;
  return estimate + (v >= kPowersOfTen[estimate] ? 1 : 0) + (v == 0 ? 1 : 0);
}

size_t format_u64(char* out, uint64_t v) {
  const unsigned n = decimal_digits(v);
  char* p = out + n;
  while (v >= 100) {
    const uint64_t quotient = v / 100;
    p -= 2;
    memcpy(p, two_digits(static_cast<unsigned>(v - quotient * 100)), 2);
    v = quotient;
  }
  if (v >= 10) {
    memcpy(out, two_digits(static_cast<unsigned>(v)), 2);
  } else {
    *out = static_cast<char>('0' + v);
  }
  return n;
}

size_t format_i64(char* out, int64_t v) {
  if (v >= 0) return format_u64(out, static_cast<uint64_t>(v));
  *out = '-';
  return 1 + format_u64(out + 1, -static_cast<uint64_t>(v));
}

size_t format_double_long(char* out, double v) {
  constexpr double kAllDigits = 1e16;
  if (v < kAllDigits && v == std::trunc(v) && !std::signbit(v)) {
    return format_u64(out, static_cast<uint64_t>(v));
  }
  if (const double size = std::fabs(v); size >= 1e-4 && size < 0x1p52) {
    // Each of these doubles is just above its power of ten.
    const unsigned zeros = size >= 0.1 ? 0 : size >= 0.01 ? 1 : size >= 0.001 ? 2 : 3;
    const unsigned decimals = size >= 1 ? 17 - decimal_digits(static_cast<uint64_t>(size)) : 17 + zeros;
    int exponent;
    const auto significand = static_cast<uint64_t>(std::frexp(size, &exponent) * 0x1p53);
    return format_binary_fraction(out, v < 0, significand, 53 - exponent, decimals);
  }
  const InCLocale here;
  return static_cast<size_t>(snprintf(out, kDoubleChars, "%.17g", v));
}

size_t format_long_double_human(char* out, long double v) {
  if (std::isnan(v)) {
    memcpy(out, "nan", 3);
    return 3;
  }
  if (std::isinf(v)) {
    memcpy(out, v < 0 ? "-inf" : "inf", v < 0 ? 4 : 3);
    return v < 0 ? 4 : 3;
  }
  int exponent;
  const long double scaled = std::frexp(std::fabs(v), &exponent) * 0x1p64L;
  const auto significand = static_cast<uint64_t>(scaled);
  if (std::abs(exponent) < 64 && (!kIsLongDoubleWider || static_cast<long double>(significand) == scaled))
    return format_binary_fraction(out, v < 0, significand, 64 - exponent, 17);
  const InCLocale here;
  auto n = static_cast<size_t>(snprintf(out, kLongDoubleChars, "%.17Lf", v));
  n = std::min(n, kLongDoubleChars - 1);
  while (out[n - 1] == '0') n--;
  if (out[n - 1] == '.') n--;
  if (n == 2 && out[0] == '-' && out[1] == '0') {
    out[0] = '0';
    n = 1;
  }
  return n;
}

size_t format_fixed(char* out, double v, unsigned digits) {
  const long long scaled = std::llrint(v * static_cast<double>(kPowersOfTen[digits]));
  char* p = out;
  uint64_t u = static_cast<uint64_t>(scaled);
  if (scaled < 0) {
    *p++ = '-';
    u = -u;
  }
  p += format_u64(p, u / kPowersOfTen[digits]);
  *p++ = '.';
  const uint64_t fraction = u % kPowersOfTen[digits];
  const unsigned zeros = digits - decimal_digits(fraction);
  memset(p, '0', zeros);
  p += zeros;
  p += format_u64(p, fraction);
  return static_cast<size_t>(p - out);
}

}  // namespace kvasir
