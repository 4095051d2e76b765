#pragma once

#include <vector>

#include "state/cluster/migrate.h"

namespace kvasir {

class Core;

// Appends a second RESTORE of keys[index] to the commands, with the short spelling of
// persist/rdb/back_lengths.h. False: the key is gone, or is a string, which has no listpack.
bool append_respelled_restore(Core& core, KeyMigration* migration, size_t index);

// Deletes the keys that the target accepted. Returns the DEL to propagate; empty if nothing was deleted.
std::vector<Slice> delete_migrated_keys(Keyspace& ks, const KeyMigration& migration);

}  // namespace kvasir
