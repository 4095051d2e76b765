#include "types/sketch/t_digest.h"

#include <cmath>
#include <numbers>

#include "base/math/portable_math.h"

namespace kvasir::sketch {

bool TDigest::restore(std::span<const Centroid> centroids, double min, double max, uint64_t compressions) {
  CHECK(size_ == 0);
  compressions_ = compressions;
  if (centroids.empty()) return true;
  min_ = min;
  max_ = max;
  centroids_ = Array<Centroid>(centroids);
  for (Centroid& c : centroids_) {
    // In Redis, the mean of values near the largest double can overflow.
    if (!std::isfinite(c.mean)) c.mean = c.mean < 0 ? min : max;
    if (c.weight < 1 || c.weight != std::floor(c.weight)) return false;
    weight_ += c.weight;
    // In Redis, rounding can carry a mean past an extreme.
    min_ = std::min(min_, c.mean);
    max_ = std::max(max_, c.mean);
  }
  size_ = merged_size_ = centroids.size();
  merged_weight_ = weight_;
  return weight_ <= kMaxWeight && std::isfinite(min) && std::isfinite(max);
}

std::span<const Centroid> TDigest::sorted() const {
  Centroid* const first = centroids_.begin();
  if (sorted_ < size_) {
    const auto by_mean = [](const Centroid& a, const Centroid& b) { return a.mean < b.mean; };
    if (sorted_ + 1 == size_) {
      const Centroid added = first[sorted_];
      Centroid* const place = std::upper_bound(first, first + sorted_, added, by_mean);
      std::copy_backward(place, first + sorted_, first + size_);
      *place = added;
    } else {
      std::stable_sort(first + sorted_, first + size_, by_mean);
      std::inplace_merge(first, first + sorted_, first + size_, by_mean);
    }
    sorted_ = size_;
  }
  return {first, size_};
}

// Returns the number of centroids. `out` may be the digest's own array, which must not be empty.
[[gnu::flatten]] size_t TDigest::compress_into(Centroid* out) const {
  const std::span<const Centroid> all = sorted();
  out[0] = all[0];
  if (all.size() == 1) return 1;
  const double scale =
      static_cast<double>(compression_) / (2 * std::numbers::pi * weight_ * portable_log(weight_));
  size_t count = 0;
  Centroid open = all[0];
  // `rank` is at the upper edge of the open centroid, and the two rooms are at its edges.
  const auto room_at = [total = weight_](double rank) { return rank / total * (1 - rank / total); };
  double rank = open.weight, lower_room = 0, upper_room = room_at(rank);
  for (const Centroid next : all.subspan(1)) {
    rank += next.weight;
    const double joined = open.weight + next.weight, room = room_at(rank);
    if (joined * scale <= std::min(lower_room, room)) {
      open = {combined_mean(open, next), joined};
    } else {
      out[count++] = open;
      open = next;
      lower_room = upper_room;
    }
    upper_room = room;
  }
  out[count] = open;
  return count + 1;
}

void TDigest::grow(size_t centroids) const {
  if (!centroids_.try_grow(centroids)) abort_out_of_memory(centroids * sizeof(Centroid));
}

void TDigest::compress() {
  size_ = sorted_ = merged_size_ = compress_into(centroids_.begin());
  merged_weight_ = weight_;
  compressions_++;
  summary_size_ = 0;
  centroids_ = Array<Centroid>(sorted());
}

void TDigest::add(Centroid centroid) {
  DCHECK(std::isfinite(centroid.mean) && weight_ + centroid.weight <= kMaxWeight);
  if (size_ + 1 >= capacity()) compress();
  if (size_ == centroids_.size()) {
    // With a tiny compression and a huge weight, a few more centroids than the capacity can remain.
    grow(std::max<size_t>(size_ + 1, std::min<size_t>(size_ + size_ / 2 + 4, capacity())));
  }
  centroids_[size_++] = centroid;
  weight_ += centroid.weight;
  min_ = std::min(min_, centroid.mean);
  max_ = std::max(max_, centroid.mean);
  summary_size_ = 0;
}

void TDigest::merge(const TDigest& other) {
  CHECK(&other != this);
  if (size_ > merged_size_) compress();
  for (const Centroid& centroid : other.distribution().centroids) add(centroid);
  min_ = std::min(min_, other.min_);
  max_ = std::max(max_, other.max_);
}

Distribution TDigest::distribution() const {
  if (summary_size_ == 0 && size_ > 0) {
    const std::unique_ptr<Centroid[]> summary(new Centroid[size_]);
    summary_size_ = compress_into(summary.get());
    if (size_ + summary_size_ > centroids_.size())
      grow(mem_good_size((size_ + summary_size_) * sizeof(Centroid)) / sizeof(Centroid));
    std::copy_n(summary.get(), summary_size_, centroids_.begin() + size_);
  }
  return {{centroids_.begin() + size_, summary_size_}, weight_, min_, max_};
}

void TDigest::defrag(size_t, Relocator& relocator) { centroids_.defrag(relocator); }

void TDigest::mix(Sha1::Digest* digest) const {
  mix_numbers(digest, compression_, min_, max_);
  const std::span<const Centroid> all = sorted();
  if (!all.empty()) digest_mix(digest, {reinterpret_cast<const char*>(all.data()), all.size_bytes()});
}

}  // namespace kvasir::sketch
