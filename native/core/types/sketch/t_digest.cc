#include "types/sketch/t_digest.h"

#include <cmath>
#include <numbers>
#include <vector>

#include "base/math/portable_math.h"

namespace kvasir::sketch {

bool TDigest::restore(std::span<const Centroid> centroids, double min, double max, uint64_t compressions) {
  CHECK(size_ == 0);
  compressions_ = compressions;
  if (centroids.empty()) return true;
  min_ = min;
  max_ = max;
  for (const Centroid& c : centroids) {
    if (!std::isfinite(c.mean) || c.weight < 1 || c.weight != std::floor(c.weight)) return false;
    weight_ += c.weight;
    // In Redis, rounding can carry a mean past an extreme.
    min_ = std::min(min_, c.mean);
    max_ = std::max(max_, c.mean);
  }
  centroids_ = Array<Centroid>(centroids);
  size_ = merged_size_ = centroids.size();
  merged_weight_ = weight_;
  return weight_ <= kMaxWeight && std::isfinite(min) && std::isfinite(max);
}

std::span<const Centroid> TDigest::sorted() const {
  Centroid* const first = centroids_.begin();
  if (sorted_ < size_) {
    const auto by_mean = [](const Centroid& a, const Centroid& b) { return a.mean < b.mean; };
    std::stable_sort(first + sorted_, first + size_, by_mean);
    std::inplace_merge(first, first + sorted_, first + size_, by_mean);
    sorted_ = size_;
  }
  return {first, size_};
}

// Returns the number of centroids. `out` may be the digest's own array, which must not be empty.
size_t TDigest::compress_into(Centroid* out) const {
  const std::span<const Centroid> all = sorted();
  out[0] = all[0];
  if (all.size() == 1) return 1;
  const double scale =
      static_cast<double>(compression_) / (2 * std::numbers::pi * weight_ * portable_log(weight_));
  const auto room_at = [&](double rank) { return rank / weight_ * (1 - rank / weight_); };
  size_t last = 0;
  double before = 0;
  for (const Centroid next : all.subspan(1)) {
    const double joined = out[last].weight + next.weight;
    if (joined * scale <= std::min(room_at(before), room_at(before + joined))) {
      out[last] = {combined_mean(out[last], next), joined};
    } else {
      before += out[last].weight;
      out[++last] = next;
    }
  }
  return last + 1;
}

void TDigest::compress() {
  size_ = sorted_ = merged_size_ = compress_into(centroids_.begin());
  merged_weight_ = weight_;
  compressions_++;
  summary_ = {};
}

void TDigest::add(Centroid centroid) {
  DCHECK(std::isfinite(centroid.mean) && weight_ + centroid.weight <= kMaxWeight);
  if (size_ + 1 >= capacity()) compress();
  if (size_ == centroids_.size()) {
    // With a tiny compression and a huge weight, a few more centroids than the capacity can remain.
    const size_t room = std::max<size_t>(size_ + 1, std::min<size_t>(2 * size_ + 4, capacity()));
    if (!centroids_.try_grow(room)) abort_out_of_memory(room * sizeof(Centroid));
  }
  centroids_[size_++] = centroid;
  weight_ += centroid.weight;
  min_ = std::min(min_, centroid.mean);
  max_ = std::max(max_, centroid.mean);
  summary_ = {};
}

void TDigest::merge(const TDigest& other) {
  CHECK(&other != this);
  if (size_ > merged_size_) compress();
  for (const Centroid& centroid : other.distribution().centroids) add(centroid);
  min_ = std::min(min_, other.min_);
  max_ = std::max(max_, other.max_);
}

Distribution TDigest::distribution() const {
  if (summary_.size() == 0 && size_ > 0) {
    std::vector<Centroid> compressed(size_);
    compressed.resize(compress_into(compressed.data()));
    summary_ = Array<Centroid>(compressed);
  }
  return {{summary_.begin(), summary_.size()}, weight_, min_, max_};
}

void TDigest::defrag(size_t, Relocator& relocator) {
  centroids_.defrag(relocator);
  summary_.defrag(relocator);
}

void TDigest::mix(Sha1::Digest* digest) const {
  mix_numbers(digest, compression_, min_, max_);
  const std::span<const Centroid> all = sorted();
  if (!all.empty()) digest_mix(digest, {reinterpret_cast<const char*>(all.data()), all.size_bytes()});
}

}  // namespace kvasir::sketch
