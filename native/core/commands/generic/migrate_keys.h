#pragma once

#include <vector>

#include "state/cluster/migrate.h"

namespace kvasir {

// Deletes the keys that the target accepted. Returns the DEL to propagate; empty if nothing was deleted.
std::vector<Slice> delete_migrated_keys(Keyspace& ks, const KeyMigration& migration);

}  // namespace kvasir
