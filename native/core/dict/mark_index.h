// Counts the marked elements in the chains of one bucket array, so that a dict finds them in time that does
// not depend on the unmarked ones.
//
// The counts form a tree, stored level by level from the leaves up:
//
//   a leaf    covers 8 chains. Bits 8..31 count their marks. Bits 0..7 have a bit for each chain that has had
//             a mark since that count was last 0.
//   a node    counts the marks below 16 leaves or nodes. The top level has at most 16 cells.
//
// The tree takes about 1/120 of the array's size, and is allocated for the first mark. Every method takes the
// array's number of chains, a power of two.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

#include "base/check.h"
#include "base/memory/relocator.h"

namespace kvasir::dict {

class MarkIndex {
 public:
  static constexpr size_t kChainsPerLeaf = 8, kNoChain = SIZE_MAX;

  // The mark of a rank is the one after `skipped` others, in the chains from `chain` on.
  struct Position {
    size_t chain;
    size_t skipped;
  };

  [[nodiscard]] size_t total() const { return total_; }
  [[nodiscard]] bool is_allocated() const { return cells_ != nullptr; }
  [[nodiscard]] static size_t bytes_for(size_t chains);
  void allocate(size_t chains);
  // The owner must call it, as there is no destructor.
  void free();
  void defrag(size_t chains, Relocator& relocator);

  void add(size_t chains, size_t chain) {
    uint32_t& leaf = cells_[chain / kChainsPerLeaf];
    leaf = (leaf + kOneMark) | 1U << chain % kChainsPerLeaf;
    add_to_nodes(chains, chain, 1);
    total_++;
  }
  void remove(size_t chains, size_t chain, uint32_t marks) {
    uint32_t& leaf = cells_[chain / kChainsPerLeaf];
    DCHECK(leaf / kOneMark >= marks);
    leaf -= marks * kOneMark;
    if (leaf < kOneMark) leaf = 0;
    add_to_nodes(chains, chain, 0 - marks);
    total_ -= marks;
  }

  // The first chain from `from` on that may have a mark, or kNoChain.
  [[nodiscard]] size_t next_chain(size_t chains, size_t from) const;
  // Precondition: rank < total().
  [[nodiscard]] Position position_of(size_t chains, size_t rank) const;

 private:
  static constexpr size_t kFanOut = 16;
  static constexpr uint32_t kOneMark = 1U << kChainsPerLeaf;

  static size_t leaves_for(size_t chains) { return std::max<size_t>(chains / kChainsPerLeaf, 1); }
  // A decrease wraps around.
  void add_to_nodes(size_t chains, size_t chain, uint32_t change) {
    uint32_t* level = cells_;
    for (size_t width = chains / kChainsPerLeaf, i = chain / kChainsPerLeaf; width > kFanOut;
         width /= kFanOut) {
      level += width;
      i /= kFanOut;
      level[i] += change;
    }
  }

  uint32_t* cells_ = nullptr;
  size_t total_ = 0;
};

}  // namespace kvasir::dict
