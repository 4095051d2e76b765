// Estimates the memory of hash slots from a sample of their keys.
#pragma once

#include <bitset>
#include <cstddef>
#include <functional>
#include <vector>

#include "keyspace/keyspace.h"

namespace kvasir {

using SlotMask = std::bitset<Database::kSlots>;
// Selects databases. An empty one selects all.
using DatabaseFilter = std::function<bool(const Database&)>;
inline bool is_evictable(const Database& db) { return !db.is_protected(); }

// About a thousand random entries of the slots in those databases, hidden or not, or all if they are fewer.
struct KeySample {
  std::vector<const Entry*> entries;
  size_t keys = 0, table_bytes = 0;  // of the slots
};
KeySample sample_keys(Keyspace& ks, const SlotMask& slots, KeyIndex index = KeyIndex::kAll,
                      const DatabaseFilter& databases = {});
// `count` random entries of one database, with repeats and hidden slots, or all if they are fewer.
std::vector<const Entry*> sample_database(const Database& db, size_t count);

// What the SlotDirectories of those databases would take on a node that has only these slots.
size_t directory_bytes_for(Keyspace& ks, const SlotMask& slots, const DatabaseFilter& databases);

// The bytes of the slots' strings that a tier can hold.
struct TierableBytes {
  size_t resident = 0, cold = 0;
};
TierableBytes estimate_tierable_bytes(const KeySample& sample);

// The bytes of the slots' keys in `index` and of their tables, in those databases, hidden or not, with cold
// values. It reads about a thousand keys at most, and errs low if a few of many keys hold most of the bytes.
size_t estimate_slot_memory(Keyspace& ks, const SlotMask& slots, KeyIndex index = KeyIndex::kAll,
                            const DatabaseFilter& databases = {});

}  // namespace kvasir
