// Streams as RDB objects and AOF commands.
#pragma once

#include "persist/type_codec.h"
#include "types/stream/stream.h"

namespace kvasir {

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

// The commands for the parts of a stream; persist/aof_object.h gives their order.
void aof_write_node(AofCommands& out, Slice key, const StreamId& id, const ListpackView& lp);
void aof_write_group(AofCommands& out, Slice key, Slice group, const StreamId& last_id, int64_t entries_read);
void aof_write_pending(AofCommands& out, Slice key, Slice group, Slice consumer, const StreamId& id,
                       int64_t delivered_ms, uint64_t deliveries);
// After the pending entries of each group.
void aof_write_pending_end(AofCommands& out, Slice key);
void aof_write_consumer(AofCommands& out, Slice key, Slice group, Slice consumer);

}  // namespace kvasir
