// XXH3 with 64 and 128 bits, seed 0 and the default secret, as the xxHash specification defines it.
#pragma once

#include <cstdint>

#include "base/strings/slice.h"

namespace kvasir::xxh3 {

uint64_t hash(Slice input);

struct Hash128 {
  uint64_t low = 0, high = 0;
};
// Precondition: the input has at least 4 bytes.
Hash128 hash128(Slice input);

}  // namespace kvasir::xxh3
