// Hashes as RDB objects.
#pragma once

#include "persist/rdb_object.h"
#include "types/hash.h"

namespace kvasir {

// Loading keeps fields whose deadline is past, as RESTORE must. Who loads a file as a primary drops them with
// hash_take_due() and propagates HDEL; a hash without a field left is no key.
extern const RdbCollection kRdbHash;

// One field of a hash in a table, after their number. dated: of a type that has deadlines.
void rdb_save_field(RdbWriter& out, const Slice& field, const HashValue& value, bool dated);

}  // namespace kvasir
