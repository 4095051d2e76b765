// The estimates of a t-digest. A centroid of weight 1 is an exact value. The weight of any other is taken to
// lie half on each side of its mean, spread evenly up to the next centroid or to the extreme value.
#pragma once

#include <span>

namespace kvasir::sketch {

struct Centroid {
  double mean;
  double weight;  // a whole number, at least 1
};

// Every estimate is NaN if there are no centroids.
struct Distribution {
  std::span<const Centroid> centroids;  // by mean
  double weight, min, max;

  // The value that has this weight below it.
  [[nodiscard]] double value_at(double rank) const;
  // The weight of the smaller values, plus half that of the equal ones.
  [[nodiscard]] double rank_of(double value) const;
  // The mean of the values between two quantiles.
  [[nodiscard]] double trimmed_mean(double low, double high) const;
};

// The mean of both centroids together. It lies between theirs, however large they are.
double combined_mean(Centroid lower, Centroid upper);

}  // namespace kvasir::sketch
