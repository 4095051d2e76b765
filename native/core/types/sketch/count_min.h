// A count-min sketch (Cormode and Muthukrishnan): an upper bound on the count of any item.
#pragma once

#include <optional>

#include "types/sketch/grid.h"
#include "types/sketch/sketch.h"

namespace kvasir::sketch {

class CountMin : public Sketch {
 public:
  static constexpr Type kType = Type::kCountMin;

  struct Term {
    const CountMin* sketch;
    int64_t weight;
  };

  // The grid whose estimates are too high by `error` times the total with at most this probability. Both are
  // between 0 and 1. Returns nothing if one is too small to compute with.
  static std::optional<Grid> grid_for(double error, double probability);
  static uint64_t bytes_for(Grid grid) { return sizeof(CountMin) + grid.cells() * sizeof(uint32_t); }
  // The grid has cells, and takes at most kMaxWholeBytes. Returns nullptr if there is no memory.
  static std::unique_ptr<CountMin> make(Grid grid);
  // Precondition: `counters` has the size of counters().
  void restore(uint64_t total, Slice counters);

  [[nodiscard]] Grid grid() const { return grid_; }
  [[nodiscard]] uint64_t total() const { return total_; }
  [[nodiscard]] Slice counters() const { return counters_.bytes(); }

  [[nodiscard]] uint32_t estimate(Slice item) const;
  // Returns the new estimate, which stops at UINT32_MAX.
  uint32_t add(Slice item, uint64_t increment);
  // The terms have this sketch's grid, and may include it. Returns false, without a change, if a sum is out
  // of range.
  bool assign_sum(std::span<const Term> terms);

  [[nodiscard]] uint64_t bytes() const { return bytes_for(grid_); }
  [[nodiscard]] size_t allocated() const { return counters_.allocated(); }
  [[nodiscard]] size_t parts() const { return 1; }
  void defrag(size_t, Relocator& relocator) { counters_.defrag(relocator); }
  void mix(Sha1::Digest* digest) const;

 private:
  Grid grid_;
  uint64_t total_ = 0;
  Array<uint32_t> counters_;
};

}  // namespace kvasir::sketch
