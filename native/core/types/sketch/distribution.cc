#include "types/sketch/distribution.h"

#include <algorithm>
#include <cmath>

namespace kvasir::sketch {

namespace {

// The weight that a centroid spreads to each side.
double spread_of(Centroid c) { return c.weight == 1 ? 0 : c.weight / 2; }

// The ranks from `begin` to `end` hold values that rise evenly from `low` to `high`.
struct Ramp {
  double begin, end, low, high;

  [[nodiscard]] double value_at(double rank) const {
    const double sum = low * (end - rank) + high * (rank - begin);
    if (!std::isfinite(sum)) return combined_mean({low, end - rank}, {high, rank - begin});
    return std::clamp(sum / (end - begin), low, high);
  }
  [[nodiscard]] double rank_of(double value) const {
    const double scale = std::isfinite((end - begin) * (high - low)) ? 1 : 0x1p-64;
    return begin + (end - begin) * (value * scale - low * scale) / (high * scale - low * scale);
  }
};

// The ramp that leads up to centroid i, which has the weight `before` below it. After the last centroid, it
// leads to the maximum.
Ramp ramp_to(const Distribution& d, size_t i, double before) {
  Ramp ramp = {1, d.weight - 1, d.min, d.max};
  if (i > 0) {
    ramp.begin = before - spread_of(d.centroids[i - 1]);
    ramp.low = d.centroids[i - 1].mean;
  }
  if (i < d.centroids.size()) {
    ramp.end = before + spread_of(d.centroids[i]);
    ramp.high = d.centroids[i].mean;
  }
  ramp.begin = std::min(ramp.begin, ramp.end);
  return ramp;
}

}  // namespace

double combined_mean(Centroid lower, Centroid upper) {
  const double weight = lower.weight + upper.weight;
  double mean = lower.mean + (upper.mean - lower.mean) * upper.weight / weight;
  // Compression waits for each mean in turn. A predicted branch, unlike a clamp, adds nothing to that wait.
  if (mean >= lower.mean && mean <= upper.mean) [[likely]]
    return mean;
  if (!std::isfinite(mean))
    mean = lower.mean * (lower.weight / weight) + upper.mean * (upper.weight / weight);
  return std::clamp(mean, lower.mean, upper.mean);
}

double Distribution::value_at(double rank) const {
  if (centroids.empty()) return NAN;
  if (rank >= weight - 1) return max;
  size_t i = 0;
  double before = 0;
  // Starts at the nearer end. Sums of weights are exact, so both give the same result.
  if (rank <= weight / 2) {
    while (i < centroids.size() && before + spread_of(centroids[i]) <= rank) before += centroids[i++].weight;
  } else {
    i = centroids.size();
    before = weight;
    while (i > 0 && before - centroids[i - 1].weight + spread_of(centroids[i - 1]) > rank)
      before -= centroids[--i].weight;
  }
  const Ramp ramp = ramp_to(*this, i, before);
  return rank <= ramp.begin ? ramp.low : ramp.value_at(rank);
}

double Distribution::rank_of(double value) const {
  if (centroids.empty()) return NAN;
  if (value < min) return 0;
  if (value > max) return weight;
  size_t i = 0;
  double before = 0, equal = 0;
  while (i < centroids.size() && centroids[i].mean < value) before += centroids[i++].weight;
  while (i < centroids.size() && centroids[i].mean == value) equal += centroids[i++].weight;
  if (equal > 0) return before + equal / 2;
  if (value == min) return 0.5;
  return value == max ? weight - 0.5 : ramp_to(*this, i, before).rank_of(value);
}

double Distribution::trimmed_mean(double low, double high) const {
  if (centroids.empty()) return NAN;
  const double begin = std::floor(weight * low), end = std::ceil(weight * high);
  if (begin == end) return value_at(begin);
  const auto scaled_mean = [&](double scale) {
    double sum = 0, before = 0;
    for (const Centroid& c : centroids) {
      sum += c.mean * scale * std::max(0.0, std::min(end, before + c.weight) - std::max(begin, before));
      before += c.weight;
    }
    return sum / (end - begin) / scale;
  };
  const double mean = scaled_mean(1);
  return std::isfinite(mean) ? mean : std::clamp(scaled_mean(0x1p-64), min, max);
}

}  // namespace kvasir::sketch
