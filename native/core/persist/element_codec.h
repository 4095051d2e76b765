// Encoders for the elements that a CollectionSink receives when a large value is saved in pieces. The codecs
// in datatypes/ define them and use them for whole values too, so both ways write the same format.
#pragma once

#include <utility>
#include <vector>

#include "persist/type_codec.h"
#include "types/hash/hash.h"
#include "types/list/quicklist.h"
#include "types/stream/stream.h"

namespace kvasir {

// --- Lists ---
// One node. Nodes follow the node count.
void rdb_save_node(RdbWriter& out, const ListNodeView& node);

// --- Sorted sets ---
// One member of a sorted set that is not a listpack. Members follow the member count.
void rdb_save_scored(RdbWriter& out, const Slice& member, double score);

// --- Hashes ---
// One field of a hashtable-encoded hash. Fields follow the field count. dated: the RDB type has deadlines.
void rdb_save_field(RdbWriter& out, const Slice& field, const HashValue& value, bool dated);

// Writes a field that has a deadline.
void aof_write_dated_field(AofCommands& out, Slice key, Slice field, const HashValue& value);

// --- Path hashes ---
// One path with its fields, after the number of paths.
void rdb_save_path(RdbWriter& out, Slice path, CollectionView hash);
void aof_write_path(AofCommands& out, Slice key, Slice path, CollectionView hash);

// --- Vector sets ---
// One element with its links. first: no element of the set has been written yet.
void rdb_save_vector(ModuleWriter& out, const vec::VectorSet& set, uint32_t id);
void aof_write_vector(AofCommands& out, Slice key, const vec::VectorSet& set, uint32_t id, bool first);

// --- Streams ---
// One node (nodes follow the node count), and the stream's metadata, which follows the last node.
void rdb_save_node(RdbWriter& out, const StreamId& id, const ListpackView& entries);
void rdb_save_numbers(RdbWriter& out, const Stream& s);
// After the group count come, for each group: its header, its pending entries, the consumer count, and for
// each consumer its header and the ids of its pending entries.
void rdb_save_group(RdbWriter& out, Slice name, const StreamId& last_id, int64_t entries_read,
                    size_t pending);
void rdb_save_pending(RdbWriter& out, const StreamId& id, int64_t delivered_ms, uint64_t deliveries);
void rdb_save_consumer(RdbWriter& out, Slice name, int64_t seen_ms, int64_t active_ms, size_t pending);
void rdb_save_raw_id(RdbWriter& out, const StreamId& id);

// The commands for the parts of a stream; persist/aof/aof_object.h gives their order.
void aof_write_node(AofCommands& out, Slice key, const StreamId& id, const ListpackView& lp);
void aof_write_group(AofCommands& out, Slice key, Slice group, const StreamId& last_id, int64_t entries_read);
// Pending entries come in id order. Those that XNACK has released are collected with their ranks, and
// aof_write_pending_end(), which must follow the pending entries of each group, restores their order.
using ReleasedEntries = std::vector<std::pair<int64_t, StreamId>>;
void aof_write_pending(AofCommands& out, Slice key, Slice group, Slice consumer, const StreamId& id,
                       int64_t delivered_ms, uint64_t deliveries, ReleasedEntries* released);
void aof_write_pending_end(AofCommands& out, Slice key, Slice group, ReleasedEntries released);
void aof_write_consumer(AofCommands& out, Slice key, Slice group, Slice consumer);

}  // namespace kvasir
