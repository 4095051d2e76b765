// Spellings of floating-point arguments beyond those of parse_double(). Not every version of Valkey or Kvasir
// reads them, so a write that has one is propagated in another form.
#pragma once

#include "base/math/numbers.h"
#include "state/core.h"

namespace kvasir {

// Whether every server reads the text as this number.
inline bool is_portable_float(Slice text) {
  double ignored;
  return parse_double(text, &ignored);
}

// Accepts what strtod() reads whole, except NaN. Empty text is 0. errno tells of an overflow or underflow.
bool parse_as_strtod(Slice text, double* out);

// A client may send a hexadecimal number. A replayed write may have whatever Redis accepts.
bool parse_unportable_float(const Call& call, Slice text, double* out);

}  // namespace kvasir
