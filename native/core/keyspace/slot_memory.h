// Estimates the memory of hash slots from a sample of their keys.
#pragma once

#include <bitset>
#include <cstddef>

#include "keyspace/keyspace.h"

namespace kvasir {

using SlotMask = std::bitset<Database::kSlots>;

// The bytes of the slots' keys in `index` and of their tables, in all databases, hidden or not. It reads
// about a thousand keys at most, and errs low if a few of many keys hold most of the bytes.
size_t estimate_slot_memory(Keyspace& ks, const SlotMask& slots, KeyIndex index = KeyIndex::kAll);

}  // namespace kvasir
