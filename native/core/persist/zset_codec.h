// Sorted sets as RDB objects.
#pragma once

#include "persist/rdb_object.h"

namespace kvasir {

extern const RdbCollection kRdbZset;

// One member of a sorted set that is no listpack, after their number.
void rdb_save_scored(RdbWriter& out, const Slice& member, double score);

}  // namespace kvasir
