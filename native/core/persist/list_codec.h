// Lists as RDB objects and AOF commands.
#pragma once

#include "persist/type_codec.h"
#include "types/list/quicklist.h"

namespace kvasir {

// One node, after their number.
void rdb_save_node(RdbWriter& out, const ListNodeView& node);

}  // namespace kvasir
