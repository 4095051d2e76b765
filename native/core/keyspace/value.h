// Type-independent operations on a whole value: duplicating (COPY), freeing and its cost (UNLINK, FLUSHALL
// ASYNC), size (MEMORY USAGE) and digest (DEBUG DIGEST).
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <memory>
#include <string>

#include "base/hashing/sha1.h"
#include "keyspace/entry.h"
#include "types/collection_walk.h"
#include "types/type_registry.h"

namespace kvasir {

// Returns nullptr for strings.
inline const CollectionOps* value_ops(Type t) { return descriptor_of(t).ops; }

// An independent copy of the value under another key and deadline; access data starts anew. A long string is
// shared until either key is written.
Entry* value_duplicate(const Entry& e, Slice key, int64_t expire_ms);

// The effort of freeing a value is its number of allocations. Above kLazyfreeEffort, the background thread is
// worth using.
inline constexpr size_t kLazyfreeEffort = 64;
size_t value_free_effort(const Entry& e);

// Whether a snapshot should read the value in pieces (types/collection_walk.h): it can, and its
// CollectionOps::walk_effort is at least `least`, or its size at least `least_bytes`.
inline constexpr size_t kOpenFromBytes = 128 * 1024;
bool value_is_worth_opening(const Entry& e, size_t least, size_t least_bytes = kOpenFromBytes);
// CollectionOps::duplicate_bytes with the entry, if that is under half of the value's size; otherwise 0.
size_t value_cheap_duplicate_bytes(const Entry& e);
// Starts to do so, or returns nullptr.
std::unique_ptr<CollectionWalk> value_open_walk(Entry& e, size_t least, size_t least_bytes = kOpenFromBytes);
// Whether a CollectionWalk is reading the value. If so, the value must not be destroyed.
bool value_walked(const Entry& e);

// Frees the entry and its value. May run on any thread once the entry is unreachable.
void value_destroy(Entry* e);

// Bytes of the entry and its value in memory. For a large collection it is extrapolated from `samples`
// elements.
size_t value_bytes(const Entry& e, size_t samples);
// The same, less exactly but in bounded time for every type.
size_t value_rough_bytes(const Entry& e);

// DEBUG HTSTATS-KEY; false if the value is not kept in a hash table.
bool value_table_stats(const Entry& e, bool chains, std::string* out);

// Mixes the value into a digest, skipping elements that expire before `time`; see keyspace/digest.h.
void value_mix(const Entry& e, Sha1::Digest* digest, int64_t time = std::numeric_limits<int64_t>::min());

}  // namespace kvasir
