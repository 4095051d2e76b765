// The data plane's allocator.
//
// Keyspace objects (entries, buckets, string buffers, collection nodes) live in 64 KiB slabs, carved from 2
// MiB chunks of one reserved address range. A slab holds objects of a single size class and keeps its
// metadata elsewhere, so an object needs no header. Empty slabs are returned to the system individually. Huge
// pages can back the chunks, since there is no fork and so no copy-on-write. Sizes above kMaxSlabObject go to
// base/memory/large_arena.h.
//
// Threads: each server has a heap (base/memory/memory_account.h), which only its event loop allocates from.
// Freeing on another thread is allowed: the object goes back to its owner through a lock-free list that the
// owner drains (mem_collect). A thread without a heap gets small objects from malloc.
//
// Under AddressSanitizer (or with -DKVASIR_PLAIN_MALLOC) everything is plain malloc, so that it sees each
// object. ThreadSanitizer builds keep the slabs, to check the remote-free path.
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
// at least, 16 for sizes that are multiples of 16, and 64 for powers of two from 64 on. Outside the slabs it
// is 16.
void* mem_alloc(size_t size);
void* mem_calloc(size_t size);
// Allocates 64 bytes from one of two separate sets of slabs. Objects that will be freed together, such as the
// child buckets of a table being rehashed, leave whole slabs empty if their replacements use the other set.
void* mem_alloc_line(bool second);
// Flushes this thread's cache of the set chosen by `second` back to the slabs. Call it after freeing many
// objects of that set, or each cached object could keep a whole slab alive.
void mem_return_lines(bool second);
// Like mem_alloc, but returns nullptr when out of memory. Use it for client-controlled sizes.
void* mem_try_alloc(size_t size);
void* mem_realloc(void* p, size_t size);
void mem_free(void* p);
// Takes an object out of mem_used(). Free it with mem_free_disowned().
void mem_disown(void* p);

// Usable size of the object at p, such as its class size.
size_t mem_usable(const void* p);
// The bytes that mem_alloc(size) would occupy. Used to decide whether an in-place change fits.
size_t mem_good_size(size_t size);

// Bytes in live objects of the current account: `used_memory`.
size_t mem_used();

// Statistics of the current account.
struct MemStats {
  size_t used;       // bytes in live objects
  size_t slab_live;  // the part of `used` that is in slabs
  size_t active;     // bytes of slabs that hold at least one object, plus the pages of large objects
  size_t mapped;     // bytes of chunks mapped, by all accounts
  size_t held;       // this account's slabs, and resident free space outside them
  size_t large;      // bytes in objects above kMaxSlabObject
};
MemStats mem_stats();

// Whether chunks mapped from now on ask for transparent huge pages (the default). Has no effect if the kernel
// has transparent huge pages turned off.
void mem_set_huge_pages(bool on);
bool mem_huge_pages();

// For the scope's lifetime, this thread's objects above kMaxSlabObject fault in small pages, which spreads
// the cost of new memory over the writes to it. Scopes do not nest.
class SmallPageScope {
 public:
  SmallPageScope() { active_ = true; }
  ~SmallPageScope() { active_ = false; }
  SmallPageScope(const SmallPageScope&) = delete;
  SmallPageScope& operator=(const SmallPageScope&) = delete;
  static bool active() { return active_; }

 private:
  static inline thread_local bool active_ = false;
};

// Puts objects that other threads have freed back into their slabs, a bounded number per call. Called once
// per turn of the event loop.
void mem_collect();
// Releases slabs that have been empty for a while, and has the background thread collapse full chunks into
// huge pages, preferably while idle. Called from each server's cron; now_us is monotonic.
void mem_upkeep(uint64_t now_us);
// Records that commands have just run, so that mem_upkeep() can tell load from idle.
void mem_note_work(uint64_t now_us);
// Gives empty slabs back to the system (MEMORY PURGE); returns the bytes released.
size_t mem_purge();
// Returns malloc's free pages to the system. Any thread; blocks other callers of malloc, for milliseconds if
// its heap is large.
void mem_return_large();

// Gives this thread a heap outside a server, for the scope's lifetime. Nested scopes share it. Objects may
// outlive the scope: the heap is then orphaned, with its contents, until another owner adopts it.
class HeapScope {
 public:
  HeapScope();
  ~HeapScope();
  HeapScope(const HeapScope&) = delete;
  HeapScope& operator=(const HeapScope&) = delete;
};

}  // namespace kvasir

#ifdef KVASIR_SLABS
#include "base/memory/alloc_inl.h"
#endif
