// The allocator's fast paths: the code that must be inlined for an allocation to cost a few nanoseconds.
// Included by alloc.h only.
//
// A slab's tag (two bytes, indexed by the address) names its size class and the heap that owns it, so
// mem_free finds both with one load. Per class a heap keeps a small LIFO array of free objects; only when
// that runs empty or full is slab bookkeeping touched (alloc.cc). Objects in those arrays do not count as
// live.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>

#include "base/check.h"

#if defined(__GLIBC__)
#define KVASIR_TLS_FAST __attribute__((tls_model("initial-exec")))
#else
#define KVASIR_TLS_FAST
#endif

namespace kvasir::alloc_detail {

inline constexpr unsigned kSlabShift = 16;
inline constexpr unsigned kClassBits = 7;  // bits of a slab's tag that hold the size class
inline constexpr unsigned kClasses = 113;
inline constexpr unsigned kSecondLine = kClasses - 1;  // the second 64-byte class, used by mem_alloc_line()
inline constexpr unsigned kCacheMax = 64;

// The size classes. They are 8 bytes apart up to 128, 16 up to 512, and 32 up to 1 KiB. Above that, they are
// the largest multiples of 16 that fit 63, 62, ... 8 times into a 64 KiB slab. Finer ones would only leave
// more of the slab unused.
inline constexpr std::array<uint16_t, kClasses> kClassSize = [] {
  std::array<uint16_t, kClasses> size{};
  unsigned n = 0;
  for (unsigned s = 8; s <= 128; s += 8) size[n++] = static_cast<uint16_t>(s);
  for (unsigned s = 144; s <= 1024; s += s < 512 ? 16 : 32) size[n++] = static_cast<uint16_t>(s);
  for (unsigned objects = 63; objects >= 8; objects--) {
    size[n++] = static_cast<uint16_t>((1u << kSlabShift) / objects / 16 * 16);
  }
  size[kSecondLine] = 64;
  return size;
}();

// Indexed by the size in units of 8 bytes, rounded up.
inline constexpr std::array<uint8_t, kMaxSlabObject / 8 + 1> kClassOf = [] {
  std::array<uint8_t, kMaxSlabObject / 8 + 1> of{};
  unsigned c = 0;
  for (unsigned i = 0; i < of.size(); i++) {
    while (kClassSize[c] < i * 8) c++;
    of[i] = static_cast<uint8_t>(c);
  }
  return of;
}();

inline unsigned class_of(size_t size) { return kClassOf[(size + 7) >> 3]; }

struct Cache {
  uint32_t count;
  uint32_t cap;
  uint32_t size;
  void* items[kCacheMax];
};

// The part of a heap that the fast paths use; alloc.cc derives the rest.
struct HeapFront {
  // Heap number << kClassBits; xor with the tag of one of this heap's slabs gives the class.
  uint32_t tag = 0;
  std::atomic<int64_t> used{0};  // written by the owner only
  Cache cache[kClasses];
};

// The address range reserved for slabs. Set once, before the first heap exists. If `size` is 0, every pointer
// comes from malloc.
struct Range {
  uintptr_t base;
  size_t size;
  uint16_t* tag;
};
extern Range range;

extern constinit thread_local HeapFront* tl_heap KVASIR_TLS_FAST;

// Only the owner writes, others read: no read-modify-write instruction is needed.
inline void bump(std::atomic<int64_t>& counter, int64_t n) {
  counter.store(counter.load(std::memory_order_relaxed) + n, std::memory_order_relaxed);
}

void* refill(HeapFront* heap, unsigned cls);  // nullptr when there is no memory
void flush(HeapFront* heap, unsigned cls);
void* alloc_large(size_t size);  // nullptr when there is no memory
// Frees a large object, one from malloc or one of another heap. Accepts nullptr.
void free_other(void* p);

}  // namespace kvasir::alloc_detail

namespace kvasir {

namespace alloc_detail {
inline void* take(HeapFront* heap, unsigned cls) {
  Cache& c = heap->cache[cls];
  if (c.count == 0) [[unlikely]]
    return refill(heap, cls);
  bump(heap->used, kClassSize[cls]);
  return c.items[--c.count];
}
}  // namespace alloc_detail

inline void* mem_try_alloc(size_t size) {
  using namespace alloc_detail;
  HeapFront* const heap = tl_heap;
  if (heap == nullptr || size > kMaxSlabObject) [[unlikely]]
    return alloc_large(size);
  return take(heap, class_of(size));
}

inline void* mem_alloc(size_t size) {
  void* const p = mem_try_alloc(size);
  if (p == nullptr) [[unlikely]]
    abort_out_of_memory(size);
  return p;
}

inline void* mem_alloc_line(bool second) {
  using namespace alloc_detail;
  HeapFront* const heap = tl_heap;
  if (heap == nullptr || !second) return mem_alloc(64);
  void* const p = take(heap, kSecondLine);
  if (p == nullptr) [[unlikely]]
    abort_out_of_memory(64);
  return p;
}

inline void mem_free(void* p) {
  using namespace alloc_detail;
  const size_t offset = reinterpret_cast<uintptr_t>(p) - range.base;
  HeapFront* const heap = tl_heap;
  if (offset >= range.size || heap == nullptr) [[unlikely]]
    return free_other(p);
  const unsigned cls = range.tag[offset >> kSlabShift] ^ heap->tag;
  if (cls >= kClasses) [[unlikely]]
    return free_other(p);
  Cache& c = heap->cache[cls];
  if (c.count == c.cap) [[unlikely]]
    flush(heap, cls);
  bump(heap->used, -static_cast<int64_t>(kClassSize[cls]));
  c.items[c.count++] = p;
}

inline size_t mem_good_size(size_t size) {
  if (size <= kMaxSlabObject) return alloc_detail::kClassSize[alloc_detail::class_of(size)];
  // Matches the rounding of LargeArena and glibc.
  return ((size + 8 + 15) & ~static_cast<size_t>(15)) - 8;
}

}  // namespace kvasir
