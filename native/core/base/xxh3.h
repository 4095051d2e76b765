// XXH3 with 64 bits, seed 0 and the default secret, as the xxHash specification defines it.
#pragma once

#include <cstdint>

#include "base/slice.h"

namespace kvasir::xxh3 {

uint64_t hash(Slice input);

}  // namespace kvasir::xxh3
