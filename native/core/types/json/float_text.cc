#include "types/json/float_text.h"

#include <algorithm>
#include <cmath>

#include "base/math/numbers.h"

namespace kvasir::json {

namespace {

// digits x 10^exponent
struct Decimal {
  uint64_t digits = 0;
  int exponent = 0;

  [[nodiscard]] int length() const { return static_cast<int>(decimal_digits(digits)); }

  [[nodiscard]] Decimal trimmed() const {
    Decimal d = *this;
    for (; d.digits != 0 && d.digits % 10 == 0; d.digits /= 10) d.exponent++;
    return d;
  }

  // Precondition: count < length().
  [[nodiscard]] Decimal rounded_to(int count) const {
    const int dropped = length() - count;
    uint64_t unit = 1;
    for (int i = 0; i < dropped; i++) unit *= 10;
    return {(digits + unit / 2) / unit, exponent + dropped};
  }

  // 0 if it is out of range.
  [[nodiscard]] double value() const {
    char text[2 * kInt64Chars + 1];
    size_t size = format_u64(text, digits);
    text[size++] = 'e';
    size += format_i64(text + size, exponent);
    double v = 0;
    parse_double({text, size}, &v);
    return v;
  }
};

// Precondition: v > 0.
Decimal to_decimal(double v) {
  char text[kDoubleChars];
  const std::string_view all(text, format_double_short(text, v));
  const size_t e = std::min(all.find('e'), all.size());
  Decimal d;
  for (const char c : all.substr(std::min(e + 1, all.size()))) {
    if (c >= '0') d.exponent = d.exponent * 10 + (c - '0');
  }
  if (all.find('-') != std::string_view::npos) d.exponent = -d.exponent;
  std::string_view mantissa = all.substr(0, e);
  if (const size_t point = mantissa.find('.'); point != std::string_view::npos)
    d.exponent -= static_cast<int>(e - point - 1);
  // The zeros at the end of a large integer may not fit 64 bits.
  for (; mantissa.back() == '0'; mantissa.remove_suffix(1)) d.exponent++;
  for (const char c : mantissa) {
    if (c != '.') d.digits = d.digits * 10 + static_cast<uint64_t>(c - '0');
  }
  return d;
}

Decimal shortest_decimal(double v, FloatWidth width) {
  const Decimal full = to_decimal(v);
  // Redis prints a whole 16-bit number exactly.
  const bool is_16_bits = width == FloatWidth::kHalf || width == FloatWidth::kBfloat;
  if (is_16_bits && v == std::trunc(v)) return full;
  for (int count = width == FloatWidth::kDouble ? 15 : 1; count < full.length(); count++) {
    const Decimal candidate = full.rounded_to(count);
    if (narrow(candidate.value(), width) == v) return candidate.trimmed();
  }
  return full;
}

}  // namespace

double narrow(double v, FloatWidth width) {
  if (width == FloatWidth::kDouble || !std::isfinite(v)) return v;
  const int precision = width == FloatWidth::kSingle ? 24 : width == FloatWidth::kHalf ? 11 : 8;
  const int max_exponent = width == FloatWidth::kHalf ? 16 : 128;
  int exponent = 0;
  std::frexp(v, &exponent);
  const int last_bit = std::max(exponent, 3 - max_exponent) - precision;
  const double rounded = std::ldexp(std::nearbyint(std::ldexp(v, -last_bit)), last_bit);
  return std::abs(rounded) < std::ldexp(1.0, max_exponent) ? rounded : std::copysign(HUGE_VAL, v);
}

size_t format_float(char* out, double v, FloatWidth width) {
  const Decimal d = v == 0 ? Decimal() : shortest_decimal(std::abs(v), width);
  char buffer[kInt64Chars];
  const std::string_view digits(buffer, format_u64(buffer, d.digits));
  const int point = static_cast<int>(digits.size()) + d.exponent;
  char* at = out;
  const auto put = [&at](std::string_view text) { at = std::ranges::copy(text, at).out; };
  if (std::signbit(v)) put("-");
  const bool single = width == FloatWidth::kSingle;
  if (point > (single ? 13 : 16) || point < (single ? -5 : -4)) {
    put(digits.substr(0, 1));
    if (digits.size() > 1) put(".");
    put(digits.substr(1));
    put("e");
    char exponent[kInt64Chars];
    put({exponent, format_i64(exponent, point - 1)});
  } else if (point <= 0) {
    put("0.");
    at = std::fill_n(at, -point, '0');
    put(digits);
  } else if (d.exponent >= 0) {
    put(digits);
    at = std::fill_n(at, d.exponent, '0');
    put(".0");
  } else {
    put(digits.substr(0, static_cast<size_t>(point)));
    put(".");
    put(digits.substr(static_cast<size_t>(point)));
  }
  return static_cast<size_t>(at - out);
}

}  // namespace kvasir::json
