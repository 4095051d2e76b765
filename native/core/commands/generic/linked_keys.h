// Keys that must stay on one node, because a command on one of them uses the others without naming them.
// Only compaction rules link keys, so datatypes/time_series/rules.cc has the definition.
#pragma once

#include <string>
#include <vector>

#include "keyspace/keyspace.h"

namespace kvasir {

// The other keys that these are linked to, directly or not. All exist, and each is listed once.
std::vector<std::string> find_linked_keys(const Keyspace& ks, Database& db,
                                          const std::vector<std::string>& keys);

}  // namespace kvasir
