// Geohashes of 52 bits as sorted set scores, and the geometry of searching by them.
//
// The map is a quadtree: at level n it has 2^n columns and 2^n rows. A score is the Morton code (Z-order) of
// a cell at level 26, with the column in the odd bits, so any cell of a coarser level is one score interval.
// Scores are stored in RDB files, and coordinates and distances appear in replies to the last digit: the
// constants and the order of floating-point operations are part of the interface.
#pragma once

#include <cstdint>
#include <vector>

namespace kvasir::geo {

inline constexpr double kLongitudeMin = -180, kLongitudeMax = 180;
inline constexpr double kLatitudeMin = -85.05112878, kLatitudeMax = 85.05112878;

struct Point {
  double longitude = 0, latitude = 0;
};

inline bool valid(const Point& p) {
  // Written so that NaN passes, for compatibility.
  return !(p.longitude < kLongitudeMin || p.longitude > kLongitudeMax || p.latitude < kLatitudeMin ||
           p.latitude > kLatitudeMax);
}
uint64_t score_of(const Point& p);
// The centre of a score's cell.
Point point_of(double score);
// The standard 11-character geohash.
void text_of(const Point& p, char out[11]);
// The great-circle distance in metres.
double distance(const Point& a, const Point& b);

struct Shape {
  enum Kind : uint8_t { kCircle, kRectangle, kPolygon };
  Kind kind = kCircle;
  Point centre;
  double unit = 1;  // metres per unit
  double radius = 0;
  double width = 0, height = 0;
  std::vector<Point> vertices;

  // Whether p is inside. If so, sets *distance_m to its distance from the centre.
  bool contains(const Point& p, double* distance_m) const;
};

// The direction of the sum of the points' unit vectors.
Point centroid(const std::vector<Point>& points);

// The scores in [min, max).
struct ScoreInterval {
  uint64_t min, max;
  bool operator==(const ScoreInterval&) const = default;
};

// Up to nine distinct cells to search for the shape: the cell of the shape's centre, then the neighbouring
// cells that the shape reaches.
std::vector<ScoreInterval> cover(const Shape& shape);

}  // namespace kvasir::geo
