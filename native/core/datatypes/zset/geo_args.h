// Helpers shared by the geo commands.
#pragma once

#include "datatypes/zset/zset_args.h"
#include "types/geo/geohash.h"

namespace kvasir {

// The parsers return false after replying with an error. This one reads longitude and latitude at `arg`.
bool parse_point(const Call& call, int arg, geo::Point* out);
// Parses a unit (m, km, ft or mi) into its length in metres.
bool parse_unit(const Call& call, int arg, double* metres);
// Replies with four decimals.
void reply_distance(const Call& call, double d);
void reply_point(const Call& call, const geo::Point& p);

}  // namespace kvasir
