// Helpers shared by the bitmap commands.
#pragma once

#include "datatypes/string/string_value.h"

namespace kvasir {

// Parses argument `arg` as a bit offset. If width is not 0, "#n" means n * width. Returns false after
// replying with an error if it is invalid or beyond the maximum string size.
bool parse_bit_offset(const Call& call, int arg, unsigned width, uint64_t* offset);

// A key's string, prepared for writing bits.
struct WritableBits {
  void set_field(uint64_t offset, unsigned width, uint64_t value) const;

  Slice bytes;
  StringEditor editor;
  bool grown = false;  // the key is new, or its string became longer
};
// Zero-extends the string to include bit `last`. The key must be a string or missing.
WritableBits prepare_bits(KeyWriter& key, uint64_t last);

}  // namespace kvasir
