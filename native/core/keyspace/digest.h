// DEBUG DIGEST: a SHA-1 over keys and values, for comparing data sets across servers and with Valkey. Ordered
// data (a string's bytes, a list) is mixed, so that order affects the digest; unordered data (keys, set
// members) is xored.
#pragma once

#include <limits>

#include "base/hashing/sha1.h"
#include "base/strings/slice.h"
#include "keyspace/keyspace.h"

namespace kvasir {

// Digests the type, the value, and whether there is a TTL (not its time). Skips elements that expire before
// `time`.
void digest_entry(Sha1::Digest* digest, const Entry& e, int64_t time = std::numeric_limits<int64_t>::min());
// All databases; all zeros if there are no keys. O(everything).
Sha1::Digest digest_dataset(Keyspace& ks);

}  // namespace kvasir
