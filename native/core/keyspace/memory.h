// The measure of the server's memory use.
#pragma once

#include "base/memory/alloc.h"
#include "dict/table.h"

namespace kvasir {

// `used_memory`: bytes in live objects of the current server. Mapped bucket arrays are not the
// allocator's, so they are added.
inline size_t used_memory() { return mem_used() + dict::table_mapped_bytes(); }

}  // namespace kvasir
