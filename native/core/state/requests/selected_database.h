// Follows the SELECTs of a transaction that has yet to run them.
#pragma once

#include <span>

#include "base/math/numbers.h"
#include "keyspace/keyspace.h"
#include "state/requests/command.h"

namespace kvasir {

// The database that is selected after the command, if it is not refused.
inline int database_after(const Keyspace& ks, int db, const Command& command, std::span<const Slice> argv) {
  int64_t id = 0;
  const bool selects = command.db_args == DbArgs::kSelect && parse_i64(argv[1], &id);
  return selects && id >= 0 && id < ks.databases() ? static_cast<int>(id) : db;
}

}  // namespace kvasir
