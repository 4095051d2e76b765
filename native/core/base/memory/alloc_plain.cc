// The allocator as plain malloc with the same counters: AddressSanitizer then sees every object and its exact
// size.
#include "base/check.h"
#include "base/memory/alloc.h"
#include "base/memory/large_arena.h"
#include "base/memory/memory_account.h"
#include "base/memory/reclaim.h"
#include "base/memory/relocator.h"

#ifndef KVASIR_SLABS

#include <malloc.h>

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <cstring>

namespace kvasir {
namespace {

#ifdef KVASIR_ASAN
constexpr bool kExactSizes = true;
#else
constexpr bool kExactSizes = false;
#endif

bool wants_64(size_t size) { return size != 0 && size % 64 == 0 && size <= kMaxSlabObject; }

std::atomic<int64_t>& counter_for(size_t size) {
  MemoryAccount& account = MemoryAccount::current();
  return size > kMaxSlabObject ? account.large_bytes : account.small_bytes;
}

void* counted(void* p) {
  if (p == nullptr) return nullptr;
  const size_t n = malloc_usable_size(p);
  counter_for(n) += static_cast<int64_t>(n);
  return p;
}

void discount(size_t n) { counter_for(n) -= static_cast<int64_t>(n); }

}  // namespace

void* mem_try_alloc(size_t size) {
  void* p = nullptr;
  if (wants_64(size)) {
    if (posix_memalign(&p, 64, size) != 0) p = nullptr;
  } else {
    p = malloc(size == 0 ? 1 : size);
  }
  return counted(p);
}

void* mem_alloc(size_t size) {
  void* const p = mem_try_alloc(size);
  if (p == nullptr) abort_out_of_memory(size);
  return p;
}

void* mem_alloc_line(bool) { return mem_alloc(64); }
void mem_return_lines(bool) {}

void* mem_calloc(size_t size) {
  if (size <= kMaxSlabObject) return memset(mem_alloc(size), 0, size);
  void* const p = counted(calloc(1, size));
  if (p == nullptr) abort_out_of_memory(size);
  return p;
}

void* mem_realloc(void* p, size_t size) {
  if (p == nullptr) return mem_alloc(size);
  const size_t have = malloc_usable_size(p);
  if (wants_64(size)) {
    void* const q = mem_alloc(size);
    memcpy(q, p, std::min(have, size));
    mem_free(p);
    return q;
  }
  discount(have);
  void* const q = counted(realloc(p, size == 0 ? 1 : size));
  if (q == nullptr) abort_out_of_memory(size);
  return q;
}

void mem_free(void* p) {
  if (p == nullptr) return;
  discount(malloc_usable_size(p));
  free(p);
}

void mem_disown(void* p) { discount(malloc_usable_size(p)); }

void mem_free_disowned(void* p) { free(p); }

size_t mem_usable(const void* p) { return malloc_usable_size(const_cast<void*>(p)); }

size_t mem_good_size(size_t size) {
  if (kExactSizes) return size == 0 ? 1 : size;
  // glibc: 8 bytes of header, granules of 16, 24 at least.
  return std::max<size_t>(24, ((size + 8 + 15) & ~static_cast<size_t>(15)) - 8);
}

size_t mem_used() { return mem_stats().used + MemoryAccount::current().control_plane_bytes; }

MemStats mem_stats() {
  const auto small = static_cast<size_t>(MemoryAccount::current().small_bytes);
  const auto large = static_cast<size_t>(MemoryAccount::current().large_bytes);
  const size_t all = small + large;
  return {all, small, all, all, all, large};
}

// There are no chunks, heaps or empty slabs here.
void mem_set_huge_pages(bool) {}
bool mem_huge_pages() { return false; }
void mem_collect() {}
void mem_upkeep(uint64_t) {}
void mem_note_work(uint64_t) {}
void mem_return_large() {
#if defined(__GLIBC__)
  malloc_trim(0);
#endif
}

// Only a forced pass moves objects here, which lets the sanitizer find every stale pointer.
bool mem_in_sparse_slab(const void*, unsigned) { return false; }
bool mem_movable(const void* p) { return mem_usable(p) <= alloc_detail::LargeArena::kMaxMovable; }

void* mem_move(void* p) {
  const size_t size = mem_usable(p);
  void* const moved = memcpy(mem_alloc(size), p, size);
  mem_free(p);
  return moved;
}

bool mem_flush_step() { return false; }
bool mem_release_step() { return false; }
bool mem_reclaim_due() { return false; }
bool mem_reclaim_step() { return false; }
size_t mem_purge() { return 0; }
HeapScope::HeapScope() = default;
HeapScope::~HeapScope() = default;

namespace alloc_detail {
HeapFront* acquire_heap() { return nullptr; }
void release_heap(HeapFront*) {}
HeapFront* exchange_heap(HeapFront*) { return nullptr; }
}  // namespace alloc_detail

}  // namespace kvasir

#endif  // !KVASIR_SLABS
