// Returns memory that no longer counts as used. Implemented by the allocator.
#pragma once

namespace kvasir {

// Frees an object after mem_disown(), on any thread. Accepts nullptr.
void mem_free_disowned(void* p);

// Whether there is memory to reclaim: objects of the calling thread's heap that other threads have freed, or
// unused pages of large objects that are due for release.
bool mem_reclaim_due();
// Reclaims a part of that memory. Returns false if there was none.
bool mem_reclaim_step();

}  // namespace kvasir
