// A string seen as bits and as integers of any width. Bit 0 is the highest bit of the first byte, so that an
// integer at a byte boundary reads as big-endian.
#pragma once

#include <cstdint>

#include "base/strings/slice.h"

namespace kvasir::bitmap {

// Counts the set bits from `first` to `last`. Ranges are in bits, include both ends, and must lie within the
// string.
uint64_t count(Slice s, uint64_t first, uint64_t last);
// The position of the first bit in the range that equals `value`, or -1.
int64_t find(Slice s, uint64_t first, uint64_t last, bool value);

// Integers of 1 to 64 bits. Bits beyond the end read as 0. set_field() must stay within the string.
uint64_t field(Slice s, uint64_t offset, unsigned width);
void set_field(char* data, uint64_t offset, unsigned width, uint64_t value);

enum class Overflow : uint8_t { kWrap, kSaturate, kFail };

// The integer type of a BITFIELD field.
struct FieldType {
  unsigned width;  // up to 64 if signed, else up to 63
  bool is_signed;
};
inline int64_t read_as(FieldType t, uint64_t bits) {
  const unsigned unused = 64 - t.width;
  if (!t.is_signed) return static_cast<int64_t>(bits);
  return static_cast<int64_t>(bits << unused) >> unused;
}

// Computes value + increment for a field of type t, applying the overflow policy. For SET the increment is 0
// and value is any number, taken as unsigned if t is unsigned. Returns false on overflow with kFail.
bool fit(FieldType t, int64_t value, int64_t increment, Overflow policy, int64_t* result);

}  // namespace kvasir::bitmap
