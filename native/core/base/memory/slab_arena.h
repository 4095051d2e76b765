// The chunks of the slab allocator: 2 MiB pieces of one reserved address range, each divided into slabs that
// heaps take and return. Tracks which slabs are free and which pages can be released, but not the contents of
// a slab. For alloc.cc only.
//
// A free slab is dirty until its pages are released to the system. Slabs are taken from the lowest address
// and released from the highest, which keeps live data packed.
//
// Huge pages: the first chunks of a process start with small pages, and upkeep() finds the full ones for
// collapse_next(). Later chunks are huge from the first touch. A partly released chunk falls back to small
// pages, because a huge page would make the released part resident again.
#pragma once

#include "base/memory/alloc.h"

#ifdef KVASIR_SLABS

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <vector>

#include "base/memory/huge_page.h"

namespace kvasir::alloc_detail {

// Thread-safe.
class SlabArena {
 public:
  static constexpr size_t kSlabSize = size_t{1} << kSlabShift;
  static constexpr size_t kChunkSize = kHugePage;
  static constexpr uint32_t kNone = 0xffffffffu;

  struct Chunk {
    uint32_t free;   // bit per slab without owner
    uint32_t dirty;  // free slabs whose pages are not yet released
    bool huge;       // huge pages may back it
  };

  static void set_huge_pages(bool on);
  static bool huge_pages();
  static char* start(uint32_t slab) {
    return reinterpret_cast<char*>(range.base + (static_cast<uintptr_t>(slab) << kSlabShift));
  }

  // Reserves `range` and its tables, and returns a zeroed table with `row` bytes per slab. Call once, first.
  // If the address space is too small (ulimit -v), returns nullptr and leaves `range` empty, so that all
  // allocations use malloc.
  void* reserve(size_t row);
  // Takes a free slab and returns its index; kNone if there is no memory.
  uint32_t take();
  // kLater makes no system call: the caller follows up with release_one().
  enum class Release : uint8_t { kIfExcess, kLater };
  void give(uint32_t slab, Release when);
  // Releases the dirty slabs of the highest chunk that has any. Returns the bytes released.
  size_t release_one();
  // Releases slabs that have stayed dirty since the last call, in at most one chunk. Returns true if there
  // may be work for collapse_next().
  bool upkeep();
  // Collapses one full chunk into a huge page. Returns false if there is none.
  bool collapse_next();

  [[nodiscard]] size_t mapped() const { return count_.load(std::memory_order_relaxed) * kChunkSize; }
  [[nodiscard]] size_t dirty_bytes() const;

 private:
  // These require the mutex.
  uint32_t chunk_with_free();  // the lowest chunk with a free slab; maps one if needed, kNone on failure
  template <class F>
  uint32_t dirty_chunk(F&& wanted);  // the highest with a dirty slab for which the predicate holds, or kNone
  size_t release(uint32_t chunk);    // does nothing for kNone
  size_t release_highest();

  mutable std::mutex mutex_;
  Chunk* chunks_ = nullptr;
  uint32_t limit_ = 0;  // chunks that fit into the range
  std::atomic<uint32_t> count_{0};
  std::vector<uint64_t> with_free_;   // bit per chunk with a free slab
  std::vector<uint64_t> with_dirty_;  // bit per chunk with a dirty slab
  size_t free_hint_ = 0;              // lower words of with_free_ are all zero
  size_t dirty_hint_ = 0;             // higher words of with_dirty_ are all zero
  size_t dirty_ = 0;                  // number of dirty slabs
  size_t dirty_low_ = 0;              // minimum of dirty_ since the last upkeep()
  size_t taken_ = 0;                  // number of slabs that heaps have taken
};

}  // namespace kvasir::alloc_detail

#endif  // KVASIR_SLABS
