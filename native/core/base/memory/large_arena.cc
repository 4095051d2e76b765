#include "base/memory/large_arena.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <cstdlib>
#include <cstring>
#include <new>
#include <utility>

#include "base/check.h"
#include "base/memory/alloc.h"

namespace kvasir::alloc_detail {

namespace {

// Dirty bytes that are always left for reuse.
constexpr size_t kRetainedDirtyBytes = size_t{4} << 20;
// The most free bytes that a chunk may have and still be backed by a huge page.
constexpr size_t kHugePageSlack = kHugePage / 16;

// The first chunks start in small pages, to keep small servers small.
bool starts_huge(size_t chunk) { return chunk >= 8 && mem_huge_pages(); }

// The bits of [first, end) that lie in a word of a bitmap. The range overlaps the word.
uint64_t word_mask(size_t word, size_t first, size_t end) {
  const size_t low = std::max(first, word * 64) % 64, high = std::min<size_t>(end - word * 64, 64);
  return (~uint64_t{0} << low) & (~uint64_t{0} >> (64 - high));
}

// The first bit with that value from `from` on, or the number of bits.
template <size_t N>
size_t find_bit(const std::array<uint64_t, N>& bits, size_t from, bool value) {
  for (size_t word = from / 64; word < N; word++) {
    const uint64_t found = (value ? bits[word] : ~bits[word]) & word_mask(word, from, N * 64);
    if (found != 0) return word * 64 + std::countr_zero(found);
  }
  return N * 64;
}

}  // namespace

void LargeArena::reserve(size_t bytes) {
  CHECK(size_ == 0);
  void* const area =
      mmap(nullptr, bytes + kHugePage, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  if (area == MAP_FAILED) return;
  page_shift_ = std::countr_zero(static_cast<size_t>(sysconf(_SC_PAGESIZE)));
  base_ = (reinterpret_cast<uintptr_t>(area) + kHugePage - 1) & ~(kHugePage - 1);
  if (!map_up_to(base_ + 1)) return;
  size_ = bytes;
  // A permanent block owns the first gap. Its size aligns every object to 16 bytes.
  static_assert(sizeof(Block) % 16 == 8);
  last_ = new (chunk_start(0)) Block{nullptr, nullptr, nullptr, nullptr, sizeof(Block)};
  occupy(last_->start(), last_->end());
}

// --- Blocks and gaps ---

// 32 bins per power of two.
unsigned LargeArena::bin_of(size_t gap) {
  const auto width = static_cast<unsigned>(std::bit_width(gap));
  return std::min<size_t>((width - std::bit_width(kMaxSlabObject)) * 32 + (gap >> (width - 6)) % 32,
                          kBins - 1);
}

size_t LargeArena::gap_after(const Block* b) const {
  return (b == last_ ? base_ + size_ : b->after->start()) - b->end();
}

bool LargeArena::has_binned_gap(const Block* b) const { return b != last_ && gap_after(b) > kMaxSlabObject; }

void LargeArena::bin_gap(Block* b) {
  if (!has_binned_gap(b)) return;
  const unsigned bin = bin_of(gap_after(b));
  b->bin_prev = nullptr;
  b->bin_next = std::exchange(bins_[bin], b);
  if (b->bin_next != nullptr) b->bin_next->bin_prev = b;
  filled_bins_[bin / 64] |= uint64_t{1} << (bin % 64);
}

void LargeArena::unbin_gap(Block* b) {
  if (!has_binned_gap(b)) return;
  const unsigned bin = bin_of(gap_after(b));
  (b->bin_prev == nullptr ? bins_[bin] : b->bin_prev->bin_next) = b->bin_next;
  if (b->bin_next != nullptr) b->bin_next->bin_prev = b->bin_prev;
  if (bins_[bin] == nullptr) filled_bins_[bin / 64] &= ~(uint64_t{1} << (bin % 64));
}

LargeArena::Block* LargeArena::find_gap(size_t bytes) const {
  // A gap in the same bin may be too small. Every gap in a higher bin fits.
  constexpr unsigned kProbes = 4;
  const unsigned bin = bin_of(bytes);
  Block* b = bins_[bin];
  for (unsigned i = 0; i < kProbes && b != nullptr; i++, b = b->bin_next) {
    if (gap_after(b) >= bytes) return b;
  }
  const size_t higher = find_bit(filled_bins_, bin + 1, true);
  return higher < kBins ? bins_[higher] : last_;
}

bool LargeArena::make_room_after(const Block* b, size_t bytes) {
  return gap_after(b) >= bytes && map_up_to(b->end() + bytes);
}

LargeArena::Block* LargeArena::insert_after(Block* before, size_t size) {
  unbin_gap(before);
  auto* const b =
      new (reinterpret_cast<void*>(before->end())) Block{before, before->after, nullptr, nullptr, size};
  (before == last_ ? last_ : b->after->before) = b;
  before->after = b;
  bin_gap(b);
  occupy(b->start(), b->end());
  return b;
}

void LargeArena::remove(Block* b) {
  Block* const before = std::exchange(b->before, nullptr);
  CHECK(before != nullptr && before->after == b);  // double free, or an overwritten header
  unbin_gap(before);
  unbin_gap(b);
  before->after = b->after;
  (b == last_ ? last_ : b->after->before) = before;
  if (b == last_moved_) last_moved_ = before;
  bin_gap(before);
  vacate(b->start(), b->end(), before);
}

void* LargeArena::allocate(size_t size) {
  DCHECK(size < kMaxObject);
  if (size_ == 0) return nullptr;
  const std::lock_guard lock(mutex_);
  const size_t bytes = block_size(size);
  Block* const before = find_gap(bytes);
  if (!make_room_after(before, bytes)) return nullptr;
  if (SmallPageScope::active()) avoid_huge_faults(before->end(), before->end() + bytes);
  return insert_after(before, bytes) + 1;
}

void LargeArena::free(void* p) {
  const std::lock_guard lock(mutex_);
  remove(block_of(p));
}

bool LargeArena::resize(void* p, size_t size) {
  DCHECK(size < kMaxObject);
  const std::lock_guard lock(mutex_);
  Block* const b = block_of(p);
  const uintptr_t old_end = b->end(), end = b->start() + block_size(size);
  if (end > old_end && !make_room_after(b, end - old_end)) return false;
  unbin_gap(b);
  b->size = block_size(size);
  bin_gap(b);
  if (end > old_end) occupy(old_end, end);
  if (end < old_end) vacate(end, old_end, b);
  return true;
}

// --- Defragmentation ---

bool LargeArena::in_sparse_chunk(const void* p, unsigned tolerance) const {
  const std::lock_guard lock(mutex_);
  const size_t index = chunk_index(block_of(p)->start());
  if (last_moved_ != nullptr && index == chunk_index(last_moved_->start())) return false;
  const Chunk& c = chunks_[index];
  // The tolerance is at least 1 %, because even a packed chunk can end in a partly used page.
  return size_t{c.occupied_bytes - c.block_bytes} * 100 > size_t{c.block_bytes} * std::max(tolerance, 1U);
}

void* LargeArena::move(void* p) {
  const std::lock_guard lock(mutex_);
  Block* const from = block_of(p);
  const bool fits = last_moved_ != nullptr && gap_after(last_moved_) >= from->size;
  // When a move would extend the range by a new chunk, look for an existing gap instead.
  const bool extends = fits && chunk_index(last_moved_->end() + from->size) >= chunks_.size();
  Block* const before = fits && !extends ? last_moved_ : find_gap(kHugePage);
  if (!make_room_after(before, from->size)) return p;
  avoid_huge_faults(before->end(), before->end() + from->size);
  Block* const to = insert_after(before, from->size);
  memcpy(static_cast<void*>(to + 1), p, usable(p));
  last_moved_ = to;
  remove(from);
  // Moves may fill new pages, so old pages must be released at the same rate.
  sweep_bytes_ += to->size;
  if (sweep_chunks_ == 0 && sweep_bytes_ > kRetainedDirtyBytes) sweep_chunks_ = chunks_.size();
  return to + 1;
}

// --- Pages ---

char* LargeArena::chunk_start(size_t index) const {
  return reinterpret_cast<char*>(base_ + index * kHugePage);
}

bool LargeArena::map_up_to(uintptr_t end) {
  for (size_t index = chunks_.size(); index <= chunk_index(end - 1); index++) {
    if (mprotect(chunk_start(index), kHugePage, PROT_READ | PROT_WRITE) != 0) return false;
    chunks_.emplace_back();
    set_huge(index, starts_huge(index));
  }
  return true;
}

template <class Visit>
void LargeArena::for_chunks(uintptr_t from, uintptr_t to, const Visit& visit) {
  while (from < to) {
    const size_t offset = from % kHugePage, bytes = std::min(to - from, kHugePage - offset);
    visit(chunks_[chunk_index(from)], offset, offset + bytes);
    from += bytes;
  }
}

void LargeArena::occupy(uintptr_t from, uintptr_t to) {
  block_bytes_ += to - from;
  for_chunks(from, to, [this](Chunk& c, size_t begin, size_t end) {
    if (c.huge && c.occupied_bytes == 0) mark_resident(c);
    c.block_bytes += end - begin;
    mark_pages(c, begin >> page_shift_, ((end - 1) >> page_shift_) + 1, true);
  });
}

void LargeArena::vacate(uintptr_t from, uintptr_t to, const Block* owner) {
  block_bytes_ -= to - from;
  for_chunks(from, to, [](Chunk& c, size_t begin, size_t end) { c.block_bytes -= end - begin; });
  // The pages that overlap the range and lie wholly in the gap.
  const uintptr_t in_page = (uintptr_t{1} << page_shift_) - 1;
  from = std::max(from, owner->end() + in_page) & ~in_page;
  to = std::min(to + in_page, owner->end() + gap_after(owner)) & ~in_page;
  for_chunks(from, to, [this](Chunk& c, size_t begin, size_t end) {
    mark_pages(c, begin >> page_shift_, end >> page_shift_, false);
  });
}

void LargeArena::mark_pages(Chunk& c, size_t first, size_t end, bool occupied) {
  const auto bytes_of = [this](uint64_t pages) {
    return static_cast<size_t>(std::popcount(pages)) << page_shift_;
  };
  occupied_bytes_ -= c.occupied_bytes;
  for (size_t word = first / 64; word * 64 < end; word++) {
    const uint64_t mask = word_mask(word, first, end);
    if (occupied) {
      c.occupied_bytes += bytes_of(mask & ~c.occupied[word]);
      set_dirty_bytes(c, c.dirty_bytes - bytes_of(mask & c.dirty[word]));
      c.occupied[word] |= mask;
      c.dirty[word] &= ~mask;
    } else {
      c.occupied_bytes -= bytes_of(mask);
      set_dirty_bytes(c, c.dirty_bytes + bytes_of(mask));
      c.occupied[word] &= ~mask;
      c.dirty[word] |= mask;
    }
  }
  occupied_bytes_ += c.occupied_bytes;
}

// A huge page makes the free pages of its chunk resident too.
void LargeArena::mark_resident(Chunk& c) {
  const size_t pages = kHugePage >> page_shift_;
  for (size_t word = 0; word * 64 < pages; word++)
    c.dirty[word] = ~c.occupied[word] & word_mask(word, 0, pages);
  set_dirty_bytes(c, kHugePage - c.occupied_bytes);
}

void LargeArena::set_dirty_bytes(Chunk& c, size_t bytes) {
  dirty_bytes_ += bytes - std::exchange(c.dirty_bytes, static_cast<uint32_t>(bytes));
  min_dirty_bytes_ = std::min(min_dirty_bytes_, dirty_bytes_);
}

void LargeArena::set_huge(size_t index, bool on) {
  madvise(chunk_start(index), kHugePage, on ? MADV_HUGEPAGE : MADV_NOHUGEPAGE);
  chunks_[index].huge = on;
}

// Faulting in a huge page can take milliseconds. So the chunk starts with small pages, and is collapsed into
// a huge page once it is full.
void LargeArena::avoid_huge_faults(uintptr_t from, uintptr_t to) {
  for (size_t index = chunk_index(from); index <= chunk_index(to - 1); index++) {
    if (chunks_[index].huge && chunks_[index].is_released()) set_huge(index, false);
  }
}

size_t LargeArena::release(size_t index) {
  constexpr unsigned kMaxRuns = 16;
  Chunk& c = chunks_[index];
  // Turns huge pages off for a partly used chunk, or khugepaged would make the released pages resident again.
  if (c.huge && c.occupied_bytes != 0) set_huge(index, false);
  size_t bytes = 0;
  for (unsigned run = 0; run < kMaxRuns && bytes < c.dirty_bytes; run++) {
    const size_t first = find_bit(c.dirty, 0, true), end = find_bit(c.dirty, first, false);
    madvise(chunk_start(index) + (first << page_shift_), (end - first) << page_shift_, MADV_DONTNEED);
    for (size_t word = first / 64; word * 64 < end; word++) c.dirty[word] &= ~word_mask(word, first, end);
    bytes += (end - first) << page_shift_;
  }
  set_dirty_bytes(c, c.dirty_bytes - bytes);
  if (!c.huge && c.is_released() && starts_huge(index)) set_huge(index, true);
  return bytes;
}

void LargeArena::schedule_sweep() {
  const std::lock_guard lock(mutex_);
  const size_t unused = std::exchange(min_dirty_bytes_, dirty_bytes_);
  if (unused <= std::max(kRetainedDirtyBytes, block_bytes_ / 16)) return;
  sweep_bytes_ = unused;
  if (sweep_chunks_ == 0) sweep_chunks_ = chunks_.size();
}

bool LargeArena::sweeping() const {
  const std::lock_guard lock(mutex_);
  return sweep_chunks_ != 0;
}

bool LargeArena::sweep_step() {
  const std::lock_guard lock(mutex_);
  if (sweep_chunks_ == 0) return false;
  const Chunk& c = chunks_[sweep_chunks_ - 1];
  if (c.dirty_bytes > (c.huge ? kHugePageSlack : 0)) {
    sweep_bytes_ -= std::min(sweep_bytes_, release(sweep_chunks_ - 1));
  } else {
    sweep_chunks_--;
  }
  if (sweep_chunks_ == 0 || sweep_bytes_ == 0) sweep_chunks_ = sweep_bytes_ = 0;
  return true;
}

size_t LargeArena::release_all() {
  const std::lock_guard lock(mutex_);
  const size_t bytes = dirty_bytes_;
  for (size_t index = 0; index < chunks_.size(); index++) {
    while (chunks_[index].dirty_bytes != 0) release(index);
  }
  return bytes;
}

bool LargeArena::is_collapsible(const Chunk& c) {
  return !c.huge && c.occupied_bytes >= kHugePage - kHugePageSlack;
}

bool LargeArena::has_chunk_to_collapse() const {
  const std::lock_guard lock(mutex_);
  return mem_huge_pages() && can_collapse() && std::ranges::any_of(chunks_, is_collapsible);
}

bool LargeArena::collapse_next() {
  std::unique_lock lock(mutex_);
  for (size_t index = 0; index < chunks_.size(); index++) {
    // Checks residency too, because a full chunk can hold buffers whose pages were never written.
    if (!is_collapsible(chunks_[index]) || !resident(chunk_start(index))) continue;
    set_huge(index, true);
    mark_resident(chunks_[index]);
    lock.unlock();
    collapse(chunk_start(index));
    return true;
  }
  return false;
}

LargeArena::Stats LargeArena::stats() const {
  const std::lock_guard lock(mutex_);
  return {block_bytes_, occupied_bytes_ - block_bytes_, dirty_bytes_};
}

}  // namespace kvasir::alloc_detail
