// The charge of a key is what it counts for in its database's size and limit: its name and content, plus
// constants for the key and for each element. Compression, the tier, defragmentation, sharing and snapshots
// do not change it. See docs/internals/accounting.md.
#pragma once

#include <cstddef>

#include "keyspace/entry.h"
#include "types/type_registry.h"

namespace kvasir {

// The entry's header, its place in the table, and the allocator's rounding.
inline constexpr size_t kKeyCharge = 40;
// Cluster mode: the table of a slot that has keys.
inline constexpr size_t kSlotCharge = 320;

[[gnu::always_inline]] inline size_t string_charge(const Entry& e) {
  if (e.embedded()) return e.embedded_value().size;
  return e.is_int() ? sizeof(int64_t) : e.string_size();
}

// O(1). No long command may be writing the value.
[[gnu::always_inline]] inline size_t value_charge(const Entry& e) {
  return e.type() == Type::kString ? string_charge(e) : descriptor_of(e.type()).ops->charge(e.collection());
}

}  // namespace kvasir
