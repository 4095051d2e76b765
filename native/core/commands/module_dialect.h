// Tells the module commands (JSON, Bloom) whether to follow Valkey's or Redis's conventions for a caller.
#pragma once

#include "state/core.h"

namespace kvasir {

// Most RESP3 clients expect Redis's reply shapes. The libraries named here expect the RESP2 shapes.
inline bool wants_redis_shapes(const Call& call) {
  if (call.reply().resp == 2) return false;
  const std::string& library = call.client.lib_name;
  return !library.starts_with("Glide") && !library.starts_with("ioredis") && !library.starts_with("iovalkey");
}

// Whether the command has already run on another server or comes from the AOF. In import mode, that includes
// the commands that a client with CLIENT IMPORT-SOURCE ON relays from the source server.
inline bool is_replayed(const Call& call) {
  return call.is_replay() || (call.client.flags.import_source && call.ks().import_mode);
}

}  // namespace kvasir
