// Graphs of long 32-bit vectors, which are walked by estimates, also on data that 8 bits cannot tell apart.
#include <algorithm>
#include <cfloat>
#include <cmath>
#include <functional>
#include <vector>

#include "base/math/rng.h"
#include "check.h"
#include "types/vector/graph.h"
#include "types/vector/sketch.h"

using namespace kvasir;
using namespace kvasir::vec;

namespace {

constexpr size_t kSketchedDimensions = 131;
using Distortion = std::function<float(float value, size_t component)>;

float unchanged(float value, size_t /*component*/) { return value; }

// Before `shape`, the points are between -1 and 1, in a subspace of 6 dimensions.
std::vector<uint8_t> shaped_point(const Space& space, uint64_t seed, const Distortion& shape = unchanged) {
  constexpr int kLatent = 6;
  Rng basis(0), latent(seed + 1);
  std::vector<float> values(kSketchedDimensions);
  for (int i = 0; i < kLatent; i++) {
    const double weight = (2 * latent.unit() - 1) / kLatent;
    for (float& value : values) value += static_cast<float>(weight * (2 * basis.unit() - 1));
  }
  for (size_t i = 0; i < values.size(); i++) values[i] = shape(values[i], i);
  std::vector<uint8_t> stored(space.stored_bytes());
  CHECK(space.from_floats(values, stored.data()));
  return stored;
}

std::optional<float> estimate_for(const Space& space, const std::vector<uint8_t>& a,
                                  const std::vector<uint8_t>& b) {
  std::vector<uint8_t> x(sketch_bytes(space)), y(x.size());
  write_sketch(space, space.view(a.data()), x.data());
  write_sketch(space, space.view(b.data()), y.data());
  const float estimate = estimate_distance(space, x.data(), y.data());
  CHECK(estimate == estimate_distance(space, y.data(), x.data()));
  return estimate == kNoEstimate ? std::nullopt : std::optional(estimate);
}

void expect_exact_neighbors(Metric metric, const Distortion& shape, const Distortion& query_shape) {
  constexpr Id kPoints = 1000;
  const Space space(Component::kFloat32, metric, kSketchedDimensions);
  Graph built(space, 8);
  for (Id id = 0; id < kPoints; id++) {
    built.add(id, shaped_point(space, id, shape).data());
    built.link_next(40);
  }
  for (Id id = 0; id < kPoints; id += 10) built.remove(id);
  const Graph graph(built);
  graph.verify();
  size_t hits = 0, wanted = 0;
  for (uint64_t seed = kPoints; seed < kPoints + 30; seed++) {
    const std::vector<uint8_t> target = shaped_point(space, seed, query_shape);
    const std::vector<Neighbor> truth = graph.search({.vector = target.data(), .exact = true});
    const float radius = truth.back().distance;
    for (const Query& query :
         {Query{.vector = target.data(), .effort = 40},
          Query{.vector = target.data(), .count = SIZE_MAX, .radius = radius, .effort = 40}}) {
      const std::vector<Neighbor> found = graph.search(query);
      for (const Neighbor n : found) CHECK(n.distance == space.distance(target.data(), graph.vector(n.id)));
      for (const Neighbor n : truth) hits += std::ranges::count(found, n.id, &Neighbor::id);
      wanted += truth.size();
    }
  }
  if (hits * 100 < wanted * 98) CHECK_EQ(hits, wanted);
}

}  // namespace

TEST(an_estimate_is_close_or_absent) {
  for (const Metric metric : {Metric::kL2, Metric::kCosine}) {
    const Space space(Component::kFloat32, metric, kSketchedDimensions);
    const auto scaled = [&](uint64_t seed, float factor) {
      return shaped_point(space, seed, [=](float value, size_t) { return value * factor; });
    };
    for (const float factor : {1e-15f, 1.0f, 1e15f}) {
      const std::vector<uint8_t> a = scaled(1, factor), b = scaled(2, 3 * factor);
      CHECK(std::fabs(estimate_for(space, a, b).value_or(0) / space.distance(a.data(), b.data()) - 1) < 0.01);
      CHECK(!estimate_for(space, a, a));
    }
    for (const float factor : {0.0f, FLT_MIN}) CHECK(!estimate_for(space, scaled(1, factor), scaled(2, 1)));
    CHECK(!std::isnan(estimate_for(space, scaled(1, FLT_MAX), scaled(2, FLT_MAX)).value_or(0)));
  }
}

TEST(a_walk_by_estimates_reports_exact_distances) {
  for (const Metric metric : {Metric::kL2, Metric::kCosine})
    expect_exact_neighbors(metric, unchanged, unchanged);
}

TEST(vectors_with_equal_sketches_keep_their_recall) {
  const Distortion offset = [](float value, size_t) { return value + 300; };
  expect_exact_neighbors(Metric::kL2, offset, offset);
  const Distortion far = [](float value, size_t i) {
    return 300 + 100 * value + (i % 2 == 0 ? 20.0f : -20.0f);
  };
  expect_exact_neighbors(Metric::kL2, offset, far);
}

TEST(one_large_component_costs_no_recall) {
  for (const float size : {3.0f, 10.0f, 100.0f}) {
    const Distortion outlier = [=](float value, size_t i) { return i == 0 ? size : value; };
    expect_exact_neighbors(Metric::kCosine, outlier, outlier);
    expect_exact_neighbors(Metric::kCosine, outlier, unchanged);
  }
}

TEST_MAIN()
