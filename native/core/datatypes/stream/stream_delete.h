// Deleting entries with regard to the consumer groups that refer to them: XDELEX, XACKDEL, and trimming with
// KEEPREF, DELREF or ACKED. Valkey 9.1 lacks these, so their effects are propagated as XACK, XDEL and XTRIM.
#pragma once

#include "datatypes/stream/stream_args.h"

namespace kvasir {

enum class ReferencePolicy : uint8_t {
  kUnspecified,  // acts as kKeep
  kKeep,         // KEEPREF: deleted entries stay pending
  kDelete,       // DELREF: deleted entries leave the pending list of every group
  kAcked,        // ACKED: deletes only entries that every group has read and acknowledged
};

// False: the word names no policy, or *policy is already specified.
bool parse_reference_policy(Slice word, ReferencePolicy* policy);

// Trims the stream and returns the number of entries removed, for the caller to pass to KeyWriter::changed().
// Unless the policy is kUnspecified, propagates the effects in place of the command.
uint64_t trim_stream(const Call& call, KeyWriter& key, const StreamTrim& rule, ReferencePolicy policy);

}  // namespace kvasir
