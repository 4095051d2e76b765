#include "types/geo/geohash.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <numbers>
#include <utility>

namespace kvasir::geo {

namespace {

constexpr int kScoreLevel = 26;
constexpr double kRadiansPerDegree = std::numbers::pi / 180;
constexpr double kEarthRadius = 6372797.560856;  // metres
constexpr double kHalfMapWidth = 20037726.37;    // metres

double radians(double degrees) { return degrees * kRadiansPerDegree; }
double degrees(double radians) { return radians / kRadiansPerDegree; }

// Mask i has alternating groups of 2^i set and clear bits.
constexpr auto kMortonMasks = [] {
  std::array<uint64_t, 6> masks{};
  for (size_t i = 0; i < masks.size(); i++) masks[i] = UINT64_MAX / ((uint64_t{1} << (1U << i)) + 1);
  return masks;
}();

uint64_t to_even_bits(uint64_t x) {
  for (size_t i = 5; i-- > 0;) x = (x | x << (1U << i)) & kMortonMasks[i];
  return x;
}

uint32_t from_even_bits(uint64_t x) {
  x &= kMortonMasks[0];
  for (size_t i = 0; i < 5; i++) x = (x | x >> (1U << i)) & kMortonMasks[i + 1];
  return static_cast<uint32_t>(x);
}

uint64_t morton_code(uint32_t column, uint32_t row) { return to_even_bits(column) << 1 | to_even_bits(row); }

// One coordinate of the map, cut into 2^level strips. `max` itself falls into one extra strip.
struct Axis {
  double min, max;

  [[nodiscard]] uint32_t strip_of(double coordinate, int level = kScoreLevel) const {
    return static_cast<uint32_t>(static_cast<int64_t>((coordinate - min) / (max - min) * (1U << level)));
  }
  [[nodiscard]] double start_of(uint32_t strip, int level = kScoreLevel) const {
    return min + static_cast<double>(strip) / (1U << level) * (max - min);
  }
  [[nodiscard]] double middle_of(uint32_t strip) const {
    return std::clamp((start_of(strip) + start_of(strip + 1)) / 2, min, max);
  }
};

constexpr Axis kColumns{kLongitudeMin, kLongitudeMax};
constexpr Axis kRows{kLatitudeMin, kLatitudeMax};

// The projection of a shape onto one axis. `side` is an offset (-1, 0 or 1) from the strip that holds the
// shape's centre.
struct Projection {
  Axis axis;
  double low, centre, high;

  // Neighbours wrap around the edge of the map.
  [[nodiscard]] uint32_t strip(int side, int level) const {
    const uint32_t own = axis.strip_of(centre, level);
    return side == 0 ? own : (own + static_cast<uint32_t>(side)) % (1U << level);
  }
  [[nodiscard]] bool exceeds_neighbours(int level) const {
    return low < axis.start_of(strip(-1, level), level) || high > axis.start_of(strip(1, level) + 1, level);
  }
  // Whether the shape ends before the neighbouring strip on `side`. Always false at level 1, because a shape
  // that needs so coarse a level may pass over a pole.
  [[nodiscard]] bool stops_short_of(int side, int level) const {
    if (side == 0 || level == 1) return false;
    const uint32_t own = strip(0, level);
    return side < 0 ? low > axis.start_of(own, level) : high < axis.start_of(own + 1, level);
  }
};

struct Footprint {
  Projection x, y;
  double reach;  // metres from the centre to the farthest point
};

Footprint symmetric_footprint(const Point& centre, double half_width, double half_height, double reach) {
  const double dy = degrees(half_height / kEarthRadius);
  // A metre spans the most longitude on the edge nearest to a pole.
  const double dx = degrees(half_width / kEarthRadius / std::cos(radians(std::fabs(centre.latitude) + dy)));
  const auto [x, y] = centre;
  return {{kColumns, x - dx, x, x + dx}, {kRows, y - dy, y, y + dy}, reach};
}

Footprint polygon_footprint(const Shape& polygon) {
  const auto project = [&](const Axis& axis, double Point::* coordinate) {
    const auto [low, high] = std::ranges::minmax(polygon.vertices, {}, coordinate);
    return Projection{axis, low.*coordinate, polygon.centre.*coordinate, high.*coordinate};
  };
  Footprint f{project(kColumns, &Point::longitude), project(kRows, &Point::latitude), 0};
  for (const double x : {f.x.low, f.x.high}) {
    for (const double y : {f.y.low, f.y.high}) f.reach = std::max(f.reach, distance(polygon.centre, {x, y}));
  }
  return f;
}

Footprint footprint_of(const Shape& shape) {
  if (shape.kind == Shape::kPolygon) return polygon_footprint(shape);
  if (shape.kind == Shape::kCircle) {
    const double radius = shape.radius * shape.unit;
    return symmetric_footprint(shape.centre, radius, radius, radius);
  }
  const double x = shape.width * shape.unit / 2;
  const double y = shape.height * shape.unit / 2;
  return symmetric_footprint(shape.centre, x, y, std::sqrt(x * x + y * y));
}

// The finest level whose cells are wider than the shape; cells narrow towards the poles. The level decides
// the order of unsorted results, which clients' tests expect to be Valkey's.
int search_level(const Footprint& f) {
  const double latitude = std::fabs(f.y.centre);
  const int narrowing = latitude > 80 ? 2 : latitude > 66 ? 1 : 0;
  const double cells_across = std::clamp(kHalfMapWidth / std::fabs(f.reach), 1.0, 0x1p32);
  const int level = std::clamp(std::ilogb(cells_across) - narrowing, 1, kScoreLevel);
  return level > 1 && (f.x.exceeds_neighbours(level) || f.y.exceeds_neighbours(level)) ? level - 1 : level;
}

// The even-odd rule, with a ray that runs east from p.
bool polygon_contains(const std::vector<Point>& vertices, const Point& p) {
  size_t crossings = 0;
  Point previous = vertices.back();
  for (const Point& from : vertices) {
    const Point to = std::exchange(previous, from);
    const auto [south, north] = std::minmax(from.latitude, to.latitude);
    if (p.latitude < south || p.latitude >= north) continue;
    const double run =
        (to.longitude - from.longitude) * (p.latitude - from.latitude) / (to.latitude - from.latitude);
    if (from.longitude + run > p.longitude) crossings++;
  }
  return crossings % 2 == 1;
}

// ZADD can store any score. Negative ones wrap around, and those beyond 64 bits count as 0.
uint64_t score_bits(double score) {
  if (score < 0) return static_cast<uint64_t>(static_cast<int64_t>(std::max(score, -0x1p63)));
  return score < 0x1p64 ? static_cast<uint64_t>(score) : 0;
}

}  // namespace

uint64_t score_of(const Point& p) {
  return morton_code(kColumns.strip_of(p.longitude), kRows.strip_of(p.latitude));
}

Point point_of(double score) {
  const uint64_t code = score_bits(score);
  return {kColumns.middle_of(from_even_bits(code >> 1)), kRows.middle_of(from_even_bits(code))};
}

void text_of(const Point& p, char out[11]) {
  // Standard geohashes reach the poles. Ten characters take 50 of the 52 bits, and the eleventh character is
  // padding.
  uint64_t code = morton_code(kColumns.strip_of(p.longitude), Axis{-90, 90}.strip_of(p.latitude)) >> 2 << 5;
  for (size_t i = 11; i-- > 0; code /= 32) out[i] = "0123456789bcdefghjkmnpqrstuvwxyz"[code % 32];
}

// The haversine formula.
double distance(const Point& a, const Point& b) {
  const double dy = radians(b.latitude) - radians(a.latitude);
  const double sin_x = std::sin((radians(b.longitude) - radians(a.longitude)) / 2);
  const bool same_meridian = std::fabs(sin_x) <= 1e-15;
  if (same_meridian) return kEarthRadius * std::fabs(dy);
  const double sin_y = std::sin(dy / 2);
  const double narrowing = std::cos(radians(a.latitude)) * std::cos(radians(b.latitude));
  // For antipodal points, rounding can push the value above 1.
  const double haversine = std::min(1.0, sin_y * sin_y + narrowing * sin_x * sin_x);
  return 2 * kEarthRadius * std::asin(std::sqrt(haversine));
}

bool Shape::contains(const Point& p, double* distance_m) const {
  if (kind == kPolygon && !polygon_contains(vertices, p)) return false;
  if (kind == kRectangle) {
    const Point corner{centre.longitude, p.latitude};
    if (distance(centre, corner) > height * unit / 2 || distance(p, corner) > width * unit / 2) return false;
  }
  *distance_m = distance(centre, p);
  return kind != kCircle || *distance_m <= radius * unit;
}

Point centroid(const std::vector<Point>& points) {
  double x = 0, y = 0, z = 0;
  for (const auto& [longitude, latitude] : points) {
    const double from_axis = std::cos(radians(latitude));
    x += from_axis * std::cos(radians(longitude));
    y += from_axis * std::sin(radians(longitude));
    z += std::sin(radians(latitude));
  }
  const Point centre{degrees(std::atan2(y, x)), degrees(std::atan2(z, std::sqrt(x * x + y * y)))};
  if (std::fabs(centre.latitude) <= kRows.max) return centre;
  // The longitudes have cancelled out, and the map does not reach the poles. Take the middle of the bounding
  // box.
  const auto [west, east] = std::ranges::minmax(points, {}, &Point::longitude);
  const auto [south, north] = std::ranges::minmax(points, {}, &Point::latitude);
  return {(west.longitude + east.longitude) / 2, (south.latitude + north.latitude) / 2};
}

std::vector<ScoreInterval> cover(const Shape& shape) {
  constexpr std::pair<int, int> kSearchOrder[] = {{0, 0}, {0, 1},  {0, -1}, {1, 0},  {-1, 0},
                                                  {1, 1}, {-1, 1}, {1, -1}, {-1, -1}};
  const Footprint f = footprint_of(shape);
  const int level = search_level(f);
  const uint64_t scores_per_cell = uint64_t{1} << 2 * (kScoreLevel - level);
  std::vector<ScoreInterval> cells;
  cells.reserve(std::size(kSearchOrder));
  for (const auto& [east, north] : kSearchOrder) {
    if (f.x.stops_short_of(east, level) || f.y.stops_short_of(north, level)) continue;
    const uint64_t first = morton_code(f.x.strip(east, level), f.y.strip(north, level)) * scores_per_cell;
    const ScoreInterval cell{first, first + scores_per_cell};
    if (std::ranges::find(cells, cell) == cells.end()) cells.push_back(cell);
  }
  return cells;
}

}  // namespace kvasir::geo
