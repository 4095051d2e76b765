// Moves objects out of sparse slabs: the allocator's part of defragmentation
// (docs/internals/defragmentation.md).
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/strings/strbuf.h"

namespace kvasir {

// Implemented by the allocator, for the calling thread's heap.
//
// Whether the free space of the object's slab exceeds `tolerance` percent of its used space, and another slab
// can take the object. For a large object, the same test applies to the occupied pages of its chunk.
bool mem_in_sparse_slab(const void* p, unsigned tolerance);
// Whether mem_move() accepts the object. It accepts every object in a sparse slab.
bool mem_movable(const void* p);
// Copies the object to an allocation of the same size, and frees it.
void* mem_move(void* p);
// Puts objects that other threads have freed back into their slabs, a batch per call, and then the objects in
// the heap's caches. Returns false when done.
bool mem_flush_step();
// Returns the empty slabs of one chunk to the system. False if there were none.
bool mem_release_step();

class Relocator {
 public:
  // Whether the object is worth moving. If not, counts a miss.
  bool should_move(const void* p) {
    const bool wanted = force ? mem_movable(p) : mem_in_sparse_slab(p, tolerance);
    if (!wanted) misses++;
    return wanted;
  }
  // Call only if should_move() returned true. The copy is bytewise, and the caller must update every pointer
  // to the object.
  template <class T>
  [[nodiscard]] T* move(T* p) {
    hits++;
    return static_cast<T*>(mem_move(const_cast<void*>(static_cast<const void*>(p))));
  }
  // Combines should_move() and move(). Returns the object's address, new or old.
  template <class T>
  [[nodiscard]] T* relocate(T* p) {
    return should_move(p) ? move(p) : p;
  }
  // A buffer is not moved while a reply, a snapshot or a second key refers to it.
  [[nodiscard]] StrBuf* relocate_buffer(StrBuf* b) { return should_move(b) && b->unique() ? move(b) : b; }

  [[nodiscard]] uint64_t visited() const { return hits + misses; }

  unsigned tolerance = 0;
  bool force = false;  // for tests: moves objects wherever they are
  uint64_t hits = 0, misses = 0;
};

}  // namespace kvasir
