#include "types/vector/space.h"

#include <algorithm>
#include <bit>
#include <cfloat>
#include <cmath>
#include <cstring>
#include <functional>
#include <limits>
#include <vector>

#include "base/check.h"
#include "simd/distance.h"
#include "simd/kernels.h"

namespace kvasir::vec {

namespace {

size_t bytes_of_components(Component component, size_t dimensions) {
  switch (component) {
    case Component::kFloat64:
      return 8 * dimensions;
    case Component::kFloat32:
      return 4 * dimensions;
    case Component::kFloat16:
    case Component::kBfloat16:
      return 2 * dimensions;
    case Component::kInt8:
    case Component::kUint8:
    case Component::kScaledInt8:
      return dimensions;
    case Component::kBit:
      return (dimensions + 63) / 64 * 8;
  }
  fatal("Unknown type of vector component");
}

float from_half(uint16_t half) {
  if ((half & 0x7c00) == 0x7c00) return std::numeric_limits<float>::infinity();
  return std::bit_cast<float>((half & 0x8000u) << 16 | (half & 0x7fffu) << 13) * 0x1p112f;
}

// Drops the lowest bits of a number, rounding to even.
uint32_t shift_rounding(uint32_t bits, unsigned shift) {
  return (bits + (1u << (shift - 1)) - 1 + (bits >> shift & 1)) >> shift;
}

uint16_t to_half(float value) {
  const float size = std::min(std::fabs(value), 65536.0f);  // the limit becomes infinity
  const uint32_t bits = size < 0x1p-14f ? static_cast<uint32_t>(std::nearbyint(size * 0x1p24f))
                                        : shift_rounding(std::bit_cast<uint32_t>(size * 0x1p-112f), 13);
  return static_cast<uint16_t>(bits | (std::signbit(value) ? 0x8000 : 0));
}

template <class T>
T component_at(const uint8_t* components, size_t i) {
  T value;
  memcpy(&value, components + i * sizeof value, sizeof value);
  return value;
}

float to_finite_float(double value) { return static_cast<float>(std::min<double>(value, FLT_MAX)); }

// Infinite or NaN if a value is. Integers compare in the same order, and their loop is vectorized.
float largest_magnitude(std::span<const float> values) {
  int32_t largest = 0;
  for (const float value : values) largest = std::max(largest, std::bit_cast<int32_t>(value) & INT32_MAX);
  return std::bit_cast<float>(largest);
}

// Equals std::round() without calling it. Adding a full 0.5 would round the number just below that up.
int32_t round_to_int(double value) {
  return static_cast<int32_t>(value + std::copysign(0x1.fffffffffffffp-2, value));
}

// Derives the trailer from the components. False if one of them is not finite.
bool finish_stored(const Space& space, uint8_t* stored) {
  space.set_trailer(stored, {1, 0});
  std::vector<float> values(space.dimensions());
  space.to_floats(stored, values.data());
  const double length = euclidean_length(values);
  if (!std::isfinite(length)) return false;
  const double scale = space.metric() != Metric::kCosine ? 1 : length == 0 ? 0 : 1 / length;
  space.set_trailer(stored, {to_finite_float(scale), to_finite_float(length)});
  return true;
}

// For vectors so long or so short that their dot product is outside the range of a float.
[[gnu::cold]] double wide_dot(const Space& space, const uint8_t* a, const uint8_t* b) {
  std::vector<float> x(space.dimensions()), y(space.dimensions());
  space.to_floats(a, x.data());
  space.to_floats(b, y.data());
  double sum = 0;
  for (size_t i = 0; i < x.size(); i++) sum += double{x[i]} * y[i];
  return sum;
}

// The sum of term(x, y) over two vectors of doubles. The compiler keeps the four partial sums in registers.
template <class F>
double sum_of_doubles(const uint8_t* a, const uint8_t* b, size_t dimensions, const F& term) {
  double sums[4] = {};
  const auto at = [&](size_t i) { return term(component_at<double>(a, i), component_at<double>(b, i)); };
  size_t i = 0;
  for (; i + 4 <= dimensions; i += 4) {
    for (size_t lane = 0; lane < 4; lane++) sums[lane] += at(i + lane);
  }
  for (; i < dimensions; i++) sums[0] += at(i);
  return (sums[0] + sums[1]) + (sums[2] + sums[3]);
}

[[gnu::noinline]] double squared_distance_of_doubles(const uint8_t* a, const uint8_t* b, size_t dimensions) {
  return sum_of_doubles(a, b, dimensions, [](double x, double y) { return (x - y) * (x - y); });
}

// The trailer's scale has too few digits for doubles, so the lengths are computed anew.
[[gnu::noinline]] float dot_distance_of_doubles(const Space& space, const uint8_t* a, const uint8_t* b) {
  const auto dot = [&](const uint8_t* x, const uint8_t* y) {
    return sum_of_doubles(x, y, space.dimensions(), std::multiplies<>());
  };
  if (space.metric() == Metric::kInnerProduct) return static_cast<float>(1 - dot(a, b));
  const double lengths = std::sqrt(dot(a, a) * dot(b, b));
  return lengths == 0 ? 1 : static_cast<float>(std::clamp(1 - dot(a, b) / lengths, 0.0, 2.0));
}

// A zero vector has no inverse. It counts as a very short one.
float inverted_distance(double squared_distance, float a_length, float b_length) {
  constexpr double kShortest = 0x1p-40;
  const double lengths = std::max<double>(a_length, kShortest) * std::max<double>(b_length, kShortest);
  return to_finite_float(squared_distance / (lengths * lengths));
}

}  // namespace

double euclidean_length(std::span<const float> values) {
  double sum = 0;
  for (const float value : values) sum += double{value} * value;
  return std::sqrt(sum);
}

Space::Space(Component component, Metric metric, size_t dimensions)
    : component_(component),
      metric_(metric),
      dimensions_(static_cast<uint32_t>(dimensions)),
      component_bytes_(static_cast<uint32_t>(bytes_of_components(component, dimensions))) {
  CHECK(dimensions >= 1 && dimensions <= kMaxDimensions);
}

Space::Trailer Space::trailer(const uint8_t* stored) const {
  return component_at<Trailer>(stored + component_bytes_, 0);
}

void Space::set_trailer(uint8_t* stored, Trailer trailer) const {
  memcpy(stored + component_bytes_, &trailer, sizeof trailer);
}

bool Space::from_bytes(Slice components, uint8_t* out) const {
  CHECK(component_ != Component::kScaledInt8);
  if (components.size != component_bytes_) return false;
  memcpy(out, components.data, components.size);
  if (component_ == Component::kBit) {
    for (size_t i = dimensions_; i < 8 * size_t{component_bytes_}; i++) out[i / 8] &= ~(1u << i % 8);
  }
  return finish_stored(*this, out);
}

bool Space::from_floats(std::span<const float> values, uint8_t* out) const {
  const float largest = largest_magnitude(values);
  if (values.size() != dimensions_ || !std::isfinite(largest)) return false;
  const auto put = [out, values](auto convert) {
    for (size_t i = 0; i < values.size(); i++) {
      const auto component = convert(values[i]);
      memcpy(out + i * sizeof component, &component, sizeof component);
    }
  };
  const auto all_within = [values](float least, float most) {
    return std::ranges::all_of(values, [=](float v) { return least <= v && v <= most; });
  };
  switch (component_) {
    case Component::kFloat32:
      memcpy(out, values.data(), component_bytes_);
      break;
    case Component::kFloat64:
      put([](float v) { return double{v}; });
      break;
    case Component::kFloat16:
      put(to_half);
      break;
    case Component::kBfloat16:
      put([](float v) { return static_cast<uint16_t>(shift_rounding(std::bit_cast<uint32_t>(v), 16)); });
      break;
    case Component::kInt8:
      if (!all_within(INT8_MIN, INT8_MAX)) return false;
      put([](float v) { return static_cast<int8_t>(std::round(v)); });
      break;
    case Component::kUint8:
      if (!all_within(0, UINT8_MAX)) return false;
      put([](float v) { return static_cast<uint8_t>(std::round(v)); });
      break;
    case Component::kBit:
      memset(out, 0, component_bytes_);
      for (size_t i = 0; i < dimensions_; i++) out[i / 8] |= (values[i] > 0 ? 1u : 0u) << i % 8;
      break;
    case Component::kScaledInt8: {
      const double step = largest / 127.0;
      put([divisor = step == 0 ? 1 : step](float v) {
        return static_cast<int8_t>(round_to_int(v / divisor));
      });
      const double length = std::sqrt(simd::kernels().distances->int8.dot(out, out, dimensions_));
      const double scale = metric_ == Metric::kCosine && length != 0 ? 1 / length : step;
      set_trailer(out, {to_finite_float(scale), to_finite_float(length * step)});
      return true;
    }
  }
  return finish_stored(*this, out);
}

void Space::to_floats(const uint8_t* stored, float* out) const {
  const auto get = [&](auto convert) {
    for (size_t i = 0; i < dimensions_; i++) out[i] = static_cast<float>(convert(i));
  };
  switch (component_) {
    case Component::kFloat32:
      memcpy(out, stored, component_bytes_);
      return;
    case Component::kFloat64:
      return get([&](size_t i) {
        const auto x = component_at<double>(stored, i);
        return std::fabs(x) <= FLT_MAX ? x : std::numeric_limits<double>::infinity();
      });
    case Component::kFloat16:
      return get([&](size_t i) { return from_half(component_at<uint16_t>(stored, i)); });
    case Component::kBfloat16:
      return get(
          [&](size_t i) { return std::bit_cast<float>(uint32_t{component_at<uint16_t>(stored, i)} << 16); });
    case Component::kInt8:
      return get([&](size_t i) { return static_cast<int8_t>(stored[i]); });
    case Component::kUint8:
      return get([&](size_t i) { return stored[i]; });
    case Component::kScaledInt8: {
      const float scale = trailer(stored).scale;
      return get([&](size_t i) { return static_cast<float>(static_cast<int8_t>(stored[i])) * scale; });
    }
    case Component::kBit:
      return get([&](size_t i) { return (stored[i / 8] >> i % 8 & 1) != 0 ? 1 : -1; });
  }
}

float Space::distance(View first, View second) const {
  const uint8_t *const a = first.components, *const b = second.components;
  const simd::DistanceKernels& kernels = *simd::kernels().distances;
  const bool l2 = metric_ == Metric::kL2 || metric_ == Metric::kInverted;
  const auto run = [&](const auto& pair) {
    return static_cast<double>((l2 ? pair.squared_distance : pair.dot)(a, b, dimensions_));
  };
  double sum = 0;
  switch (component_) {
    case Component::kFloat32:
      sum = run(kernels.float32);
      break;
    case Component::kFloat64:
      if (!l2) return dot_distance_of_doubles(*this, a, b);
      sum = squared_distance_of_doubles(a, b, dimensions_);
      break;
    case Component::kFloat16:
      sum = run(kernels.float16);
      break;
    case Component::kBfloat16:
      sum = run(kernels.bfloat16);
      break;
    case Component::kInt8:
      sum = run(kernels.int8);
      break;
    case Component::kUint8:
      sum = run(kernels.uint8);
      break;
    case Component::kScaledInt8:
      sum = static_cast<double>(kernels.scaled_dot(a, b, dimensions_));
      break;
    case Component::kBit: {
      const auto differing = static_cast<int64_t>(kernels.hamming(a, b, component_bytes_ / 8));
      if (metric_ == Metric::kCosine)
        return static_cast<float>(2 * differing) / static_cast<float>(dimensions_);
      sum = static_cast<double>(l2 ? 4 * differing : dimensions_ - 2 * differing);
    }
  }
  const bool scaled = component_ == Component::kScaledInt8;
  if (metric_ == Metric::kL2 && !scaled) return static_cast<float>(sum);

  const auto x = component_at<Trailer>(first.trailer, 0), y = component_at<Trailer>(second.trailer, 0);
  if (l2 && !scaled) return inverted_distance(sum, x.length, y.length);
  const double scale = double{x.scale} * y.scale;
  if (!scaled && (!std::isfinite(sum) || scale > 0x1p80)) [[unlikely]]
    sum = wide_dot(*this, a, b);
  const double dot = sum * scale;
  if (l2) {
    const double squared = std::max(double{x.length} * x.length + double{y.length} * y.length - 2 * dot, 0.0);
    return metric_ == Metric::kL2 ? static_cast<float>(squared)
                                  : inverted_distance(squared, x.length, y.length);
  }
  // The scales are rounded, but a vector must be at 0 from itself.
  constexpr double kNearlyParallel = 1 - 0x1p-14;
  if (metric_ == Metric::kCosine && dot > kNearlyParallel && !scaled && memcmp(a, b, component_bytes_) == 0)
    return 0;
  return static_cast<float>(metric_ == Metric::kCosine ? std::clamp(1 - dot, 0.0, 2.0) : 1 - dot);
}

}  // namespace kvasir::vec
