#include "dict/mark_index.h"

#include <bit>

#include "base/memory/alloc.h"

namespace kvasir::dict {

size_t MarkIndex::bytes_for(size_t chains) {
  size_t width = leaves_for(chains);
  size_t cells = width;
  while (width > kFanOut) cells += width /= kFanOut;
  return cells * sizeof(uint32_t);
}

void MarkIndex::allocate(size_t chains) {
  DCHECK(!is_allocated());
  cells_ = static_cast<uint32_t*>(mem_calloc(bytes_for(chains)));
}

void MarkIndex::free() {
  mem_free(cells_);
  *this = {};
}

void MarkIndex::defrag(size_t chains, Relocator& relocator) {
  if (is_allocated() && bytes_for(chains) <= kMaxSlabObject) cells_ = relocator.relocate(cells_);
}

size_t MarkIndex::next_chain(size_t chains, size_t from) const {
  if (total_ == 0 || from >= chains) return kNoChain;
  size_t i = from / kChainsPerLeaf;
  if (const uint32_t later = cells_[i] % kOneMark >> from % kChainsPerLeaf; later != 0)
    return from + static_cast<size_t>(std::countr_zero(later));

  const uint32_t* level = cells_;
  size_t width = leaves_for(chains);
  for (i++; i < width && level[i] == 0;) {
    if (i % kFanOut != 0) {
      i++;
      continue;
    }
    level += width;
    width /= kFanOut;
    i /= kFanOut;
  }
  if (i == width) return kNoChain;
  while (level != cells_) {
    width *= kFanOut;
    level -= width;
    i *= kFanOut;
    while (level[i] == 0) i++;
  }
  return i * kChainsPerLeaf + static_cast<size_t>(std::countr_zero(level[i]));
}

MarkIndex::Position MarkIndex::position_of(size_t chains, size_t rank) const {
  DCHECK(rank < total_);
  const uint32_t* level = cells_;
  size_t width = leaves_for(chains);
  for (; width > kFanOut; width /= kFanOut) level += width;
  size_t i = 0;
  while (level != cells_) {
    while (rank >= level[i]) rank -= level[i++];
    width *= kFanOut;
    level -= width;
    i *= kFanOut;
  }
  while (rank >= level[i] / kOneMark) rank -= level[i++] / kOneMark;
  return {.chain = i * kChainsPerLeaf, .skipped = rank};
}

}  // namespace kvasir::dict
