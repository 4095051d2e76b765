// The k most frequent items of a sequence, by HeavyKeeper (Gong and others).
#pragma once

#include <optional>
#include <vector>

#include "types/sketch/grid.h"
#include "types/sketch/sketch.h"

namespace kvasir::sketch {

class TopK : public Sketch {
 public:
  static constexpr Type kType = Type::kTopK;

  struct Bucket {
    uint32_t fingerprint, count;
  };

  // A place in the heap of the top items.
  struct Leader {
    uint32_t fingerprint, count;
    Array<char> name;

    // The fingerprint of the empty item is not 0.
    [[nodiscard]] bool is_vacant() const { return fingerprint == 0 && name.size() == 0; }
    [[nodiscard]] Slice item() const { return name.size() == 0 ? Slice("") : name.bytes(); }
  };

  struct Shape {
    uint32_t k = 0;
    Grid grid = {8, 7};
    double decay = 0.9;

    [[nodiscard]] uint64_t bytes() const {
      return sizeof(TopK) + grid.cells() * sizeof(Bucket) + k * sizeof(Leader);
    }
    [[nodiscard]] bool is_valid() const {
      return k > 0 && grid.cells() > 0 && decay > 0 && decay <= 1 && bytes() <= kMaxWholeBytes;
    }
  };

  // The shape must be valid. Returns nullptr if there is no memory.
  static std::unique_ptr<TopK> make(const Shape& shape);
  // Precondition: `buckets` has the size of buckets().
  void restore(uint32_t additions, Slice buckets);
  // Does not reorder the heap. Returns the previous leader.
  Leader set_leader(size_t place, Bucket counted, Slice item);

  [[nodiscard]] const Shape& shape() const { return shape_; }
  [[nodiscard]] uint32_t additions() const { return additions_; }
  [[nodiscard]] Slice buckets() const { return buckets_.bytes(); }
  [[nodiscard]] const Array<Leader>& heap() const { return heap_; }

  // Returns the leader that has lost its place, or a vacant one.
  Leader add(Slice item, uint32_t increment);
  [[nodiscard]] bool contains(Slice item) const;
  [[nodiscard]] uint32_t estimate(Slice item) const;
  // The leaders that have been counted, the most frequent first.
  [[nodiscard]] std::vector<const Leader*> ranking() const;

  [[nodiscard]] uint64_t bytes() const { return shape_.bytes() + name_bytes_; }
  [[nodiscard]] size_t allocated() const;
  [[nodiscard]] size_t parts() const { return heap_.size(); }
  void defrag(size_t part, Relocator& relocator);
  void mix(Sha1::Digest* digest) const;

 private:
  [[nodiscard]] std::optional<size_t> place_of(Slice item, uint32_t fingerprint) const;
  void sift_down(size_t place);

  Shape shape_;
  uint32_t additions_ = 0;  // seeds the random numbers, so that all copies draw the same; may wrap around
  uint64_t name_bytes_ = 0;
  Array<Bucket> buckets_;
  Array<Leader> heap_;
};

}  // namespace kvasir::sketch
