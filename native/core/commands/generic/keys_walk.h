// KEYS in a large database. A snapshot (keyspace/snapshot.h) lists the keys as of one point in time, in time
// slices, while writes continue.
#pragma once

#include "state/core.h"

namespace kvasir {

// `slot` is the only hash slot whose keys can match the pattern, or -1. Returns false if the caller must list
// the keys itself.
bool list_keys_in_slices(const Call& call, Slice pattern, int slot);

}  // namespace kvasir
