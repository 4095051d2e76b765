// Tells the module commands (JSON, Bloom) whether to follow Valkey's or Redis's conventions for a caller.
#pragma once

#include "commands/replica_needs.h"
#include "state/core.h"

namespace kvasir {

inline bool chooses_redis(const Call& call) { return call.core.dialects.chosen == ModuleDialect::kRedis; }

// In Valkey's dialect too, most RESP3 clients expect Redis's reply shapes.
inline bool wants_redis_shapes(const Call& call) {
  return call.reply().resp != 2 && (chooses_redis(call) || !call.client.flags.expects_valkey_shapes);
}

// Takes the arguments of CLIENT SETINFO. It is called even if the user may not run that command, so that
// replies do not depend on permissions.
void note_client_library(Client& client, std::span<const Slice> argv);

// Whether the client relays another server's commands in import mode. That lifts limits, so its user must be
// one who could change them.
bool is_importer(const Call& call);

// Whether the command has already run on another server or comes from the AOF.
inline bool is_replayed(const Call& call) {
  return call.is_replay() || (call.client.flags.import_source && is_importer(call));
}

}  // namespace kvasir
