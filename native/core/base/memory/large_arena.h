// The allocator for objects between kMaxSlabObject and 32 MB. For alloc.cc only.
//
// Unlike malloc it knows which pages are free and resident. So it can report fragmentation, and return memory
// a chunk at a time, where malloc_trim blocks every allocation until it has walked the whole heap.
//
//   | Block | object | gap ... | Block | object | Block | object | gap to the end of the range
//
// A gap is described by the block before it, so free memory holds no metadata and any of its pages can be
// released. A new block takes the start of the smallest gap that fits. A page is occupied while a block
// overlaps it, and then dirty until it is released or occupied again.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <vector>

#include "base/memory/huge_page.h"

namespace kvasir::alloc_detail {

// Thread-safe.
class LargeArena {
 public:
  // From this size on, malloc maps each object separately and resizes it without copying.
  static constexpr size_t kMaxObject = size_t{32} << 20;
  // An isolated object wastes one page on average, which does not justify copying an object larger than this.
  static constexpr size_t kMaxMovable = 40 * 1024;

  // All fields are in bytes.
  struct Stats {
    size_t blocks;  // objects with their headers
    size_t waste;   // free bytes in occupied pages
    size_t dirty;
  };

  // Reserves address space, once and before any other call. If that fails, so does every allocation.
  void reserve(size_t bytes);
  [[nodiscard]] bool contains(const void* p) const { return reinterpret_cast<uintptr_t>(p) - base_ < size_; }

  // Returns nullptr if there is no memory. `size` is below kMaxObject, here and in resize().
  void* allocate(size_t size);
  void free(void* p);
  // Returns false if the object cannot have that size in place.
  bool resize(void* p, size_t size);
  static size_t usable(const void* p) { return block_of(p)->size - sizeof(Block); }

  // Whether the waste in the object's chunk exceeds `tolerance` percent of the chunk's blocks.
  bool in_sparse_chunk(const void* p, unsigned tolerance) const;
  // Moves the object to just after the previously moved one, and returns its new address.
  void* move(void* p);

  // Starts a sweep, which releases dirty pages step by step, if too many pages have stayed dirty since the
  // previous call.
  void schedule_sweep();
  [[nodiscard]] bool sweeping() const;
  // Releases dirty pages of one chunk. Returns false if no sweep is running.
  bool sweep_step();
  // Releases all dirty pages, and returns their bytes.
  size_t release_all();

  [[nodiscard]] bool has_chunk_to_collapse() const;
  // Turns one full chunk into a huge page. Returns false if there is none.
  bool collapse_next();

  [[nodiscard]] Stats stats() const;

 private:
  struct Block {
    Block *before, *after;       // by address
    Block *bin_prev, *bin_next;  // blocks with gaps of about the same size
    size_t size;                 // includes this header

    [[nodiscard]] uintptr_t start() const { return reinterpret_cast<uintptr_t>(this); }
    [[nodiscard]] uintptr_t end() const { return start() + size; }
  };

  using PageBits = std::array<uint64_t, kHugePage / 4096 / 64>;
  struct Chunk {
    PageBits occupied{}, dirty{};
    uint32_t block_bytes = 0, occupied_bytes = 0, dirty_bytes = 0;
    bool huge = false;  // has MADV_HUGEPAGE

    [[nodiscard]] bool is_released() const { return occupied_bytes + dirty_bytes == 0; }
  };

  static constexpr unsigned kBins = 7 * 64;

  static Block* block_of(const void* p) { return static_cast<Block*>(const_cast<void*>(p)) - 1; }
  static size_t block_size(size_t object) { return sizeof(Block) + ((object + 23) & ~size_t{15}) - 8; }
  static unsigned bin_of(size_t gap);
  static bool is_collapsible(const Chunk& c);

  // The methods below require the mutex.
  [[nodiscard]] size_t gap_after(const Block* b) const;
  [[nodiscard]] bool has_binned_gap(const Block* b) const;
  void bin_gap(Block* b);
  void unbin_gap(Block* b);
  // Returns a block that is followed by a gap of at least `bytes`, or the last block if none is found.
  [[nodiscard]] Block* find_gap(size_t bytes) const;
  // Maps the first bytes of the gap. Returns false if it is too small or there is no memory.
  bool make_room_after(const Block* b, size_t bytes);
  Block* insert_after(Block* before, size_t size);
  void remove(Block* b);

  [[nodiscard]] size_t chunk_index(uintptr_t address) const { return (address - base_) / kHugePage; }
  [[nodiscard]] char* chunk_start(size_t index) const;
  bool map_up_to(uintptr_t end);
  // Calls visit(chunk, from, to) for each chunk's part of the address range, with offsets into the chunk.
  template <class Visit>
  void for_chunks(uintptr_t from, uintptr_t to, const Visit& visit);
  void occupy(uintptr_t from, uintptr_t to);
  // Records that the range has become part of the gap after `owner`.
  void vacate(uintptr_t from, uintptr_t to, const Block* owner);
  void mark_pages(Chunk& c, size_t first, size_t end, bool occupied);
  void mark_resident(Chunk& c);
  void set_dirty_bytes(Chunk& c, size_t bytes);
  void set_huge(size_t index, bool on);
  // Gives small pages to the chunks of the address range that are not resident.
  void avoid_huge_faults(uintptr_t from, uintptr_t to);
  // Releases a bounded number of page runs, and returns their bytes.
  size_t release(size_t index);

  uintptr_t base_ = 0;
  size_t size_ = 0;
  unsigned page_shift_ = 0;

  mutable std::mutex mutex_;
  Block* last_ = nullptr;
  Block* last_moved_ = nullptr;
  std::vector<Chunk> chunks_;
  size_t block_bytes_ = 0, occupied_bytes_ = 0, dirty_bytes_ = 0;
  size_t min_dirty_bytes_ = 0;  // since schedule_sweep()
  // A sweep goes down from the highest chunk until one of these is 0.
  size_t sweep_chunks_ = 0, sweep_bytes_ = 0;
  std::array<uint64_t, kBins / 64> filled_bins_{};
  std::array<Block*, kBins> bins_{};
};

}  // namespace kvasir::alloc_detail
