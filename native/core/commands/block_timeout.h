// The timeout argument of blocking commands.
#pragma once

#include "state/core.h"

namespace kvasir {

// Rounds up to milliseconds. Used for the start of a timeout, so that the timeout never ends early.
constexpr int64_t ceil_to_ms(uint64_t us) { return static_cast<int64_t>((us + 999) / 1000); }

// Parses fractional seconds (BLPOP) or milliseconds (XREAD) into the end of the wait, in ms on the monotonic
// clock; kNoDeadline for 0. Returns false after replying with an error.
bool parse_block_seconds(const Call& call, int arg, int64_t* deadline_ms);
bool parse_block_ms(const Call& call, int arg, int64_t* deadline_ms);

}  // namespace kvasir
