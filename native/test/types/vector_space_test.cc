// Distances against plain arithmetic, and every set of kernels against the others.
#include <bit>
#include <cmath>
#include <vector>

#include "base/math/rng.h"
#include "check.h"
#include "simd/kernels.h"
#include "types/vector/space.h"

using namespace kvasir;
using namespace kvasir::vec;

namespace {

constexpr Component kComponents[] = {Component::kFloat32, Component::kFloat16, Component::kBfloat16,
                                     Component::kInt8,    Component::kUint8,   Component::kScaledInt8,
                                     Component::kBit};
constexpr Metric kMetrics[] = {Metric::kL2, Metric::kInnerProduct, Metric::kCosine};

// Exactly as long as it must be, so that the sanitizer sees a read past its end.
std::vector<uint8_t> store(const Space& space, const std::vector<float>& values) {
  std::vector<uint8_t> stored(space.stored_bytes());
  CHECK(space.from_floats(values, stored.data()));
  return stored;
}

std::vector<float> read_back(const Space& space, const std::vector<uint8_t>& stored) {
  std::vector<float> values(space.dimensions());
  space.to_floats(stored.data(), values.data());
  return values;
}

std::vector<uint8_t> random_vector(const Space& space, Rng& rng) {
  const int64_t least = space.component() == Component::kUint8 ? 0 : -128 * 1000;
  std::vector<float> values(space.dimensions());
  for (float& v : values) v = static_cast<float>(least + static_cast<int64_t>(rng.below(255 * 1000))) / 1000;
  return store(space, values);
}

void compare_with_arithmetic(const Space& space, const std::vector<uint8_t>& a,
                             const std::vector<uint8_t>& b) {
  const std::vector<float> x = read_back(space, a), y = read_back(space, b);
  double xy = 0, xx = 0, yy = 0;
  for (size_t i = 0; i < x.size(); i++) {
    xy += double{x[i]} * y[i];
    xx += double{x[i]} * x[i];
    yy += double{y[i]} * y[i];
  }
  const bool cosine = space.metric() == Metric::kCosine;
  const double expected = space.metric() == Metric::kL2 ? xx + yy - 2 * xy
                          : cosine && xy != 0           ? 1 - xy / std::sqrt(xx * yy)
                                                        : 1 - xy;
  CHECK(std::fabs(space.distance(a.data(), b.data()) - expected) <= 1e-5 * (cosine ? 1 : xx + yy + 1));
}

}  // namespace

TEST(every_machine_computes_the_same_bits) {
  for (const simd::Kernels* kernels : simd::available()) {
    CHECK(simd::select(kernels->name));
    Rng rng(1);
    uint64_t checksum = 0;
    for (const Component component : kComponents) {
      for (const Metric metric : kMetrics) {
        for (size_t n = 1; n < 1600; n += n < 70 ? 1 : 233) {
          const Space space(component, metric, n);
          const auto a = random_vector(space, rng), b = random_vector(space, rng);
          compare_with_arithmetic(space, a, b);
          const float distance = space.distance(a.data(), b.data());
          CHECK_EQ(distance, space.distance(b.data(), a.data()));
          checksum = checksum * 1000003 + std::bit_cast<uint32_t>(distance);
        }
      }
    }
    CHECK_EQ(checksum, uint64_t{6480589112433438151u});
  }
}

TEST(integer_sums_do_not_overflow) {
  for (const simd::Kernels* kernels : simd::available()) {
    CHECK(simd::select(kernels->name));
    for (const Metric metric : kMetrics) {
      const auto all = [](const Space& space, float v) {
        return store(space, std::vector(kMaxDimensions, v));
      };
      const Space bytes(Component::kUint8, metric, kMaxDimensions),
          signs(Component::kInt8, metric, kMaxDimensions);
      compare_with_arithmetic(bytes, all(bytes, 255), all(bytes, 255));
      compare_with_arithmetic(bytes, all(bytes, 255), all(bytes, 0));
      compare_with_arithmetic(signs, all(signs, -128), all(signs, -128));
      compare_with_arithmetic(signs, all(signs, -128), all(signs, 127));
    }
  }
}

TEST(cosine_holds_for_any_length) {
  const Space space(Component::kFloat32, Metric::kCosine, 2);
  for (const float size : {1e-30f, 1.0f, 1e30f})
    compare_with_arithmetic(space, store(space, {3 * size, 4 * size}), store(space, {4 * size, -size}));
  CHECK_EQ(space.distance(store(space, {0, 0}).data(), store(space, {1, 2}).data()), 1.0f);
}

TEST(every_half_survives_a_round_trip) {
  for (const Component component : {Component::kFloat16, Component::kBfloat16}) {
    const Space space(component, Metric::kInnerProduct, 1);
    const unsigned infinity = component == Component::kFloat16 ? 0x7c00 : 0x7f80;
    std::vector<uint8_t> stored(space.stored_bytes());
    for (unsigned bits = 0; bits <= 0xffff; bits++) {
      const bool finite = (bits & infinity) != infinity;
      CHECK_EQ(space.from_bytes({reinterpret_cast<const char*>(&bits), 2}, stored.data()), finite);
      if (finite) CHECK(store(space, read_back(space, stored)) == stored);
    }
  }
}

TEST(bad_input_is_refused) {
  const auto accepts = [](Component component, const std::vector<float>& values) {
    uint8_t stored[32];
    return Space(component, Metric::kL2, 2).from_floats(values, stored);
  };
  for (const Component component : kComponents) {
    CHECK(accepts(component, {1, 0}));
    CHECK(!accepts(component, {1}) && !accepts(component, {1, NAN}) && !accepts(component, {-INFINITY, 1}));
  }
  CHECK(accepts(Component::kFloat16, {65519, 0}) && !accepts(Component::kFloat16, {65520, 0}));
  CHECK(!accepts(Component::kInt8, {128, 0}) && !accepts(Component::kUint8, {-1, 0}));
}

TEST_MAIN()
