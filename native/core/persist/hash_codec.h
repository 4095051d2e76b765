// Hashes as RDB objects and AOF commands.
//
// Loading keeps expired fields, as RESTORE requires. A primary that loads a file drops them with
// hash_take_due() and propagates HDEL; a hash with no field left is not added.
#pragma once

#include "persist/type_codec.h"
#include "types/hash/hash.h"

namespace kvasir {

// One field of a hash in a table, after their number. dated: of a type that has deadlines.
void rdb_save_field(RdbWriter& out, const Slice& field, const HashValue& value, bool dated);

// Writes a field that has a deadline.
void aof_write_dated_field(AofCommands& out, Slice key, Slice field, const HashValue& value);

}  // namespace kvasir
