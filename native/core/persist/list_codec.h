// Lists as RDB objects.
#pragma once

#include "persist/rdb_object.h"
#include "types/quicklist.h"

namespace kvasir {

extern const RdbCollection kRdbList;

// One node, after their number.
void rdb_save_node(RdbWriter& out, const ListNodeView& node);

}  // namespace kvasir
