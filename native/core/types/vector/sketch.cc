#include "types/vector/sketch.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <cstring>
#include <limits>

#include "simd/distance.h"
#include "simd/kernels.h"

namespace kvasir::vec {

namespace {

// With fewer, a walk spends most of its time on other things than reading vectors.
constexpr size_t kLeastSketchedDimensions = 128;
// An estimate is used if the Euclidean distance is at least this many times the rounding errors.
constexpr double kLeastDistanceInErrors = 4;

// Follows the components. With kCosine it describes the unit vector.
struct SketchTrailer {
  float step = 0;  // the value of a component of 1
  // The Euclidean distance between the vector and its sketch. Infinite if it has none.
  float error = std::numeric_limits<float>::infinity();
  int32_t squares = 0;  // the sum of the squared components
};

SketchTrailer sketch_trailer(const Space& space, const uint8_t* sketch) {
  SketchTrailer trailer;
  memcpy(&trailer, sketch + space.dimensions(), sizeof trailer);
  return trailer;
}

// The loops reduce integers, which a compiler may do in any order.
SketchTrailer round_components(const uint8_t* stored, size_t count, float scale, uint8_t* out) {
  const auto bits_at = [stored](size_t i) {
    int32_t bits;
    memcpy(&bits, stored + i * sizeof bits, sizeof bits);
    return bits;
  };
  int32_t largest = 0;
  for (size_t i = 0; i < count; i++) largest = std::max(largest, bits_at(i) & INT32_MAX);
  const float step = std::bit_cast<float>(largest) / INT8_MAX;
  if (step < 0x1p-100f || !std::isnormal(step * scale)) {
    memset(out, 0, count);
    return {};
  }
  constexpr int kFractionBits = 8, kOne = 1 << kFractionBits;
  const float to_fixed_point = kOne / step;
  int32_t squares = 0, squared_errors = 0;
  for (size_t i = 0; i < count; i++) {
    const auto fixed = static_cast<int32_t>(std::bit_cast<float>(bits_at(i)) * to_fixed_point);
    const int32_t rounded = (fixed + kOne / 2) >> kFractionBits, error = fixed - rounded * kOne;
    out[i] = static_cast<uint8_t>(rounded);
    squares += rounded * rounded;
    squared_errors += error * error;
  }
  return {step * scale, step * scale * (std::sqrt(static_cast<float>(squared_errors)) / kOne), squares};
}

}  // namespace

// An inner product is no function of the Euclidean distance.
size_t sketch_bytes(const Space& space) {
  const bool is_useful = space.component() == Component::kFloat32 &&
                         space.metric() != Metric::kInnerProduct &&
                         space.dimensions() >= kLeastSketchedDimensions;
  return is_useful ? space.dimensions() + sizeof(SketchTrailer) : 0;
}

void write_sketch(const Space& space, Space::View vector, uint8_t* out) {
  Space::Trailer stored;
  memcpy(&stored, vector.trailer, sizeof stored);
  const SketchTrailer trailer = round_components(vector.components, space.dimensions(), stored.scale, out);
  memcpy(out + space.dimensions(), &trailer, sizeof trailer);
}

float estimate_distance(const Space& space, const uint8_t* a, const uint8_t* b) {
  const auto dot = static_cast<double>(simd::kernels().distances->scaled_dot(a, b, space.dimensions()));
  const SketchTrailer x = sketch_trailer(space, a), y = sketch_trailer(space, b);
  const auto square = [](double value) { return value * value; };
  const double squared =
      square(x.step) * x.squares + square(y.step) * y.squares - double{x.step} * y.step * 2 * dot;
  if (squared <= square(kLeastDistanceInErrors * (double{x.error} + y.error))) return kNoEstimate;
  // On average, rounding moves two vectors apart by this much.
  const double unbiased = squared - (square(x.error) + square(y.error));
  return static_cast<float>(space.metric() == Metric::kCosine ? unbiased / 2 : unbiased);
}

}  // namespace kvasir::vec
