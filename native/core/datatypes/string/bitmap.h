// What the bitmap commands share.
#pragma once

#include "datatypes/string/string_value.h"

namespace kvasir {

// Argument `arg` as the offset of a bit; as "#n", where width is not 0, it counts in units of that many bits.
// False: it is none, or beyond what a string may be, and an error was replied.
bool parse_bit_offset(const Call& call, int arg, unsigned width, uint64_t* offset);

// The string at a key, made to be written to.
struct WritableBits {
  void set_field(uint64_t offset, unsigned width, uint64_t value) const;

  Slice bytes;
  StringEditor editor;
  bool grown = false;  // the key is new, or its string became longer
};
// With zeros behind what was there, so that bit `last` is in it. The key must be a string or missing.
WritableBits prepare_bits(KeyWriter& key, uint64_t last);

}  // namespace kvasir
