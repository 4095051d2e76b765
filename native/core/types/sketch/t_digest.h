// A merging t-digest (Dunning and Ertl): a summary of numbers that is most precise at the extreme quantiles.
//
// Reading and saving must not change later results, or replicas would diverge. So only writes compress.
#pragma once

#include <cfloat>

#include "types/sketch/distribution.h"
#include "types/sketch/sketch.h"

namespace kvasir::sketch {

class TDigest : public Sketch {
 public:
  static constexpr Type kType = Type::kTDigest;
  static constexpr double kMaxWeight = 0x1p53 - 1;        // up to here, sums of weights are exact
  static constexpr uint64_t kMaxCompression = 4'000'000;  // a full digest stays below kMaxWholeBytes

  // `compression` is from 1 to kMaxCompression.
  explicit TDigest(uint64_t compression) : compression_(compression) {}
  // Fills an empty digest with untrusted data. Returns false if they are invalid.
  bool restore(std::span<const Centroid> centroids, double min, double max, uint64_t compressions);

  [[nodiscard]] uint64_t compression() const { return compression_; }
  [[nodiscard]] uint64_t capacity() const { return 6 * compression_ + 10; }
  [[nodiscard]] uint64_t compressions() const { return compressions_; }
  [[nodiscard]] size_t size() const { return size_; }
  [[nodiscard]] double weight() const { return weight_; }
  [[nodiscard]] double min() const { return min_; }
  [[nodiscard]] double max() const { return max_; }
  // size() and weight() after the last compression or restore().
  [[nodiscard]] size_t merged_size() const { return merged_size_; }
  [[nodiscard]] double merged_weight() const { return merged_weight_; }

  // For both, the total weight must stay within kMaxWeight. The mean is finite, and `other` is not this
  // digest.
  void add(Centroid centroid);
  void merge(const TDigest& other);

  // Both are valid until the next write or call of distribution().
  [[nodiscard]] std::span<const Centroid> sorted() const;
  [[nodiscard]] Distribution distribution() const;

  [[nodiscard]] uint64_t bytes() const { return sizeof(TDigest) + size_ * sizeof(Centroid); }
  [[nodiscard]] size_t allocated() const { return centroids_.allocated(); }
  [[nodiscard]] size_t parts() const { return 1; }
  void defrag(size_t part, Relocator& relocator);
  void mix(Sha1::Digest* digest) const;

 private:
  size_t compress_into(Centroid* out) const;
  void compress();
  void grow(size_t centroids) const;

  uint64_t compression_, compressions_ = 0;
  size_t size_ = 0, merged_size_ = 0;
  double weight_ = 0, merged_weight_ = 0;
  double min_ = DBL_MAX, max_ = -DBL_MAX;
  mutable Array<Centroid> centroids_;  // the first size_ are used, and the first sorted_ are in order
  mutable size_t sorted_ = 0;
  mutable size_t summary_size_ = 0;  // of the compressed copy for queries, which follows them until a write
};

}  // namespace kvasir::sketch
