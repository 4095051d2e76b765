// Sorted sets as RDB objects and AOF commands.
#pragma once

#include "persist/type_codec.h"

namespace kvasir {

// One member of a sorted set that is no listpack, after their number.
void rdb_save_scored(RdbWriter& out, const Slice& member, double score);

}  // namespace kvasir
