// The data plane's allocator.
//
// Objects of the keyspace (entries, buckets, string buffers, collection nodes) live in slabs of 64 KiB that
// are cut from 2 MiB chunks of one reserved address range; every slab holds objects of one size class and
// nothing else (its bookkeeping is kept aside), so that an object costs its class size and no header, memory
// that becomes empty goes back to the system slab by slab, and huge pages can back the chunks (there is no
// fork whose copy-on-write they would spoil). Sizes above kMaxSlabObject go to base/large_arena.h.
//
// Threads: each server has a heap (base/memory_account.h), which only its event loop allocates from. Freeing
// on another thread is allowed: the object goes back to its owner through a lock-free list that the owner
// drains (mem_collect). A thread without a heap gets small objects from malloc.
//
// Under AddressSanitizer (or with -DKVASIR_PLAIN_MALLOC) everything is plain malloc, so that it sees each
// object. Under ThreadSanitizer the slabs stay, since their remote path is what it has to see.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/sanitizers.h"

namespace kvasir {

inline constexpr size_t kMaxSlabObject = 8192;

#if defined(KVASIR_TSAN) || !defined(KVASIR_PLAIN_MALLOC)
#define KVASIR_SLABS 1
#endif

// Never returns nullptr: without memory the process logs the cause and aborts, as Valkey does. Alignment is 8
// at least, 16 for class sizes that are multiples of 16, 64 for multiples of 64; a size that is a multiple of
// 64 gets such a class. Outside the slabs it is 16.
void* mem_alloc(size_t size);
void* mem_calloc(size_t size);
// 64 bytes from the first or the second of two sets of slabs. Objects that will soon be freed all together,
// such as what hangs on a table that is being replaced, leave whole slabs empty if what replaces them is
// elsewhere.
void* mem_alloc_line(bool second);
// They have been freed: gives the slabs also what this thread keeps of them for the next allocation. A few
// such objects, freed in random order, are enough to hold as many slabs.
void mem_return_lines(bool second);
// Like mem_alloc, but nullptr when the memory cannot be had: for sizes that a client chose.
void* mem_try_alloc(size_t size);
void* mem_realloc(void* p, size_t size);
void mem_free(void* p);
// Takes an object larger than kMaxSlabObject out of mem_used(). Free it with mem_free_disowned().
void mem_disown(void* p);

// Bytes the object at p really has, such as its class size: all of them may be used.
size_t mem_usable(const void* p);
// What mem_alloc(size) would occupy; used to decide whether an in-place change fits.
size_t mem_good_size(size_t size);

// Bytes in live objects of the current account: `used_memory`.
size_t mem_used();

// Of the current account.
struct MemStats {
  size_t used;       // bytes in live objects
  size_t slab_live;  // thereof in slabs
  size_t active;     // bytes of slabs that hold at least one object, plus the pages of large objects
  size_t mapped;     // bytes of chunks mapped, by all accounts
  size_t held;       // this account's slabs, and resident free space outside them
  size_t large;      // bytes in objects above kMaxSlabObject
};
MemStats mem_stats();

// Whether chunks mapped from now on ask for transparent huge pages (the default). The kernel's own setting
// still decides; without it nothing changes.
void mem_set_huge_pages(bool on);
bool mem_huge_pages();

// Returns what other threads freed to the slabs, a bounded number of objects a call. Called once a turn.
void mem_collect();
// Gives back slabs that have been empty for a while, and has the background thread collapse what is full into
// huge pages, as a rule when nobody works. For every server's cron, by the monotonic time in µs.
void mem_upkeep(uint64_t now_us);
// Commands have run just now.
void mem_note_work(uint64_t now_us);
// Gives empty slabs back to the system (MEMORY PURGE); returns the bytes released.
size_t mem_purge();
// Returns malloc's free pages to the system. Any thread; blocks other callers of malloc, for milliseconds if
// its heap is large.
void mem_return_large();

// Gives this thread a heap outside a server, for the scope's life. Nested scopes share it. Its objects may
// outlive the scope: the heap then waits, with what it holds, for its next owner.
class HeapScope {
 public:
  HeapScope();
  ~HeapScope();
  HeapScope(const HeapScope&) = delete;
  HeapScope& operator=(const HeapScope&) = delete;
};

}  // namespace kvasir

#ifdef KVASIR_SLABS
#include "base/alloc_inl.h"
#endif
