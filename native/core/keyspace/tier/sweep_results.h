// What a tier's sweep (tier_sweep.h) has found, in bytes.
#pragma once

#include <cstddef>

namespace kvasir {

struct SweepLap {
  size_t met_bytes = 0;      // of resident strings that could move
  size_t moved_bytes = 0;    // the part of them that did
  size_t written_bytes = 0;  // with cleaning
};

// The memory of the keys, estimated from a sample. Except for `movable`, only of those that the policy may
// evict.
struct MemoryShares {
  size_t movable = 0, immovable = 0, cold_entries = 0;
  size_t tags = 0;  // see may_be_tag(); no part of `immovable`
};

}  // namespace kvasir
