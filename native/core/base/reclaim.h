// Returns memory that no longer counts as used. Implemented by the allocator.
#pragma once

namespace kvasir {

// Frees an object after mem_disown(), on any thread. Accepts nullptr.
void mem_free_disowned(void* p);

// Whether objects freed by other threads wait for the calling thread's heap, or unused pages of large objects
// are due for release.
bool mem_reclaim_due();
// Does a part of that work. Returns false if there was none.
bool mem_reclaim_step();

}  // namespace kvasir
