// Streams as RDB objects.
#pragma once

#include "persist/rdb_object.h"
#include "types/stream.h"

namespace kvasir {

extern const RdbCollection kRdbStream;

// One node, after their number; and the numbers of the stream, which come after all of them.
void rdb_save_node(RdbWriter& out, const StreamId& id, const ListpackView& entries);
void rdb_save_numbers(RdbWriter& out, const Stream& s);
// After the number of groups: the head of one, an entry that is pending in it; after these and the number of
// consumers: the head of one, and the id of an entry that is pending for it.
void rdb_save_group(RdbWriter& out, Slice name, const StreamId& last_id, int64_t entries_read,
                    size_t pending);
void rdb_save_pending(RdbWriter& out, const StreamId& id, int64_t delivered_ms, uint64_t deliveries);
void rdb_save_consumer(RdbWriter& out, Slice name, int64_t seen_ms, int64_t active_ms, size_t pending);
void rdb_save_raw_id(RdbWriter& out, const StreamId& id);

}  // namespace kvasir
