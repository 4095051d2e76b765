// XRANGE and XTRIM as long commands (commands/slicing.h).
#pragma once

#include "commands/slicing.h"
#include "types/stream/stream.h"

namespace kvasir {

// Estimates how many entries lie between two IDs. The result is capped at command-slice-threshold, and at
// `limit` unless that is 0.
size_t estimate_range(const Call& call, const Stream& s, const StreamId& from, const StreamId& to,
                      uint64_t limit);

// Takes over an exact XTRIM that removes many entries. False: the caller must trim the stream itself.
bool trim_in_slices(const Call& call, KeyWriter& key, const StreamTrim& rule);

}  // namespace kvasir
