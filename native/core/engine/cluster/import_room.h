// The memory that slot imports may take. Their keys cannot be evicted, so an import that does not fit would
// empty a cache before it fails.
#pragma once

#include <cstddef>

#include "keyspace/slot_memory.h"

namespace kvasir {

class Engine;

// The bytes that all imports together may take, including what they hold already: free memory, and most of
// what eviction can free. `dataset` is used_memory_dataset. Precondition: maxmemory is set.
// A tier adds room for up to `tierable` bytes, the part of the imports that it can hold.
size_t import_room(Engine& engine, size_t dataset, size_t tierable);

// Lets the client's import, which has no keys yet, displace any number of keys until it has clearly taken
// more than `bytes`.
void admit_import(Engine& engine, uint64_t client_id, const SlotMask& slots, size_t bytes);

}  // namespace kvasir
