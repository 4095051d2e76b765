// Number parsing and formatting. The accepted and printed forms must match Valkey's (util.c: string2ll,
// string2ull, string2d, string2ld, memtoull, d2string, ld2string), so none of this depends on the locale.
//
// Parsers take the whole slice or nothing, and leave *out alone on failure. Formatters write no NUL and
// return the length.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>

#include "base/strings/slice.h"

namespace kvasir {

inline constexpr size_t kInt64Chars = 20;         // "-9223372036854775808"
inline constexpr size_t kDoubleChars = 32;        // the room that the formatters of doubles need
inline constexpr size_t kLongDoubleChars = 5120;  // the largest long double has 4933 digits before the point

// The canonical form only, so that printing gives the same text again: no sign '+', spaces, leading zeros or
// "-0".
bool parse_i64(const Slice& s, int64_t* out);
// A quick test that saves the call of parse_i64() for most other text.
inline bool may_be_integer(Slice s) { return s.size > 0 && s.size <= kInt64Chars && s[0] <= '9'; }

// Follows strtoull: accepts what parse_i64 does, except negatives. Non-canonical text may also have leading
// spaces and zeros, a '+', or a '-' (which wraps around). A NUL ends the text.
bool parse_u64(const Slice& s, uint64_t* out);

// Parses a decimal, correctly rounded, with optional sign, point and exponent, or inf/infinity in any case.
// Refuses spaces, hexadecimal, NaN, and numbers that overflow or underflow to zero.
bool parse_double(const Slice& s, double* out);

// As strtold reads it, hexadecimal included; no spaces in front, no NaN, nothing beyond kLongDoubleChars.
bool parse_long_double(const Slice& s, long double* out);

namespace detail {
inline constexpr std::array<char, 200> kTwoDigits = [] {
  std::array<char, 200> t{};
  for (size_t i = 0; i < 100; i++) {
    t[2 * i] = static_cast<char>('0' + i / 10);
    t[2 * i + 1] = static_cast<char>('0' + i % 10);
  }
  return t;
}();
}  // namespace detail

// The two digits of a number below 100.
inline const char* two_digits(unsigned v) { return &detail::kTwoDigits[2 * v]; }

unsigned decimal_digits(uint64_t v);
[[gnu::noinline]] size_t format_u64(char* out, uint64_t v);
size_t format_i64(char* out, int64_t v);
// Writes the RESP length line "<type><v>CRLF": at most kInt64Chars + 3 bytes.
inline size_t format_length_line(char* out, char type, uint64_t v) {
  out[0] = type;
  // Most lengths have one or two digits.
  size_t n;
  if (v < 10) {
    out[1] = static_cast<char>('0' + v);
    n = 2;
  } else if (v < 100) {
    memcpy(out + 1, two_digits(static_cast<unsigned>(v)), 2);
    n = 3;
  } else {
    n = 1 + format_u64(out + 1, v);
  }
  out[n] = '\r';
  out[n + 1] = '\n';
  return n + 2;
}

// Formats scores and RESP3 doubles. Integers up to 2^62 have no decimal point. Other numbers get Grisu2's
// digits (nearly always the shortest text that reads back the same), with exponents as in 1e+21 and 1e-7. The
// special values are inf, -inf, nan and -0.
size_t format_double(char* out, double v);

// The same without the special case for integers, so 1e17 prints as 1e+17. DEBUG DIGEST hashes scores in this
// form.
size_t format_double_short(char* out, double v);

// 17 significant digits, as printf("%.17g"). ZSCAN uses it for sorted sets that are not listpacks.
size_t format_double_long(char* out, double v);

// INCRBYFLOAT: 17 decimals, trailing zeros dropped, never an exponent. `out` has kLongDoubleChars.
size_t format_long_double_human(char* out, long double v);

// Fixed point (GEODIST: 4 decimals), rounded half to even; digits 1..17 and |v| x 10^digits below 2^63.
size_t format_fixed(char* out, double v, unsigned digits);

}  // namespace kvasir
