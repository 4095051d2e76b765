// Geohash scores, distances, and the cells that a search visits.
#include "types/geo/geohash.h"

#include <algorithm>
#include <cmath>
#include <string>

#include "base/math/rng.h"
#include "check.h"

namespace geo = kvasir::geo;

namespace {

TEST(encodes_as_other_servers_do) {
  const geo::Point palermo{13.361389, 38.115556};
  CHECK_EQ(geo::score_of(palermo), uint64_t{3479099956230698});
  const geo::Point stored = geo::point_of(3479099956230698);
  CHECK(geo::distance(palermo, stored) < 0.5);
  char text[11];
  geo::text_of(stored, text);
  CHECK_EQ(std::string(text, sizeof(text)), "sqc8b49rny0");
}

TEST(antipodes_are_half_a_circumference_apart) {
  for (int i = 0; i < 8500; i++) {
    const double latitude = i / 100.0;
    CHECK(std::fabs(geo::distance({-90, latitude}, {90, -latitude}) - 20020734) < 1);
  }
}

TEST(a_point_in_a_circle_lies_in_exactly_one_covering_cell) {
  kvasir::Rng rng(1);
  const auto within = [&](double limit) {
    return (static_cast<double>(rng.below(2000000)) / 1e6 - 1) * limit;
  };
  int inside = 0;
  for (int round = 0; round < 50000; round++) {
    const double size = std::ldexp(4.0, -round % 16);  // degrees
    geo::Shape circle;
    circle.centre = {within(180), within(75)};
    circle.radius = std::fabs(within(size)) * 111000;
    const uint64_t score = geo::score_of(
        {std::remainder(circle.centre.longitude + within(size), 360), circle.centre.latitude + within(size)});
    double away = 0;
    if (!circle.contains(geo::point_of(static_cast<double>(score)), &away)) continue;
    inside++;
    const auto holds_point = [&](const geo::ScoreInterval& cell) {
      return cell.min <= score && score < cell.max;
    };
    CHECK_EQ(std::ranges::count_if(geo::cover(circle), holds_point), 1);
  }
  CHECK(inside > 10000);
}

}  // namespace

TEST_MAIN()
