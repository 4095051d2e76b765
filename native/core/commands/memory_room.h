// maxmemory for commands that can build far more than their request holds.
#pragma once

#include <algorithm>

#include "keyspace/memory.h"
#include "state/core.h"

namespace kvasir {

inline constexpr const char* kNoMemoryRoom = "OOM command not allowed when used memory > 'maxmemory'.";

// The bytes that the command may allocate now, for a value that it was sent as `request_bytes`. SIZE_MAX if
// there is no limit.
inline size_t memory_room(const Call& call, size_t request_bytes) {
  const Settings& settings = call.core.settings;
  if (settings.maxmemory == 0 || call.is_replay() ||
      (call.core.is_replica() && settings.replica_ignore_maxmemory))
    return SIZE_MAX;
  Execution& execution = call.execution;
  const size_t not_counted = call.core.executor->memory_not_counted();
  size_t used = used_memory();
  used -= std::min(used, not_counted);
  if (execution.memory_ceiling == 0) {
    // A cache is always full, and evicts only after the request.
    const bool evicts = settings.eviction.order != EvictionOrder::kNone && !settings.import_mode;
    const auto maxmemory = static_cast<size_t>(settings.maxmemory);
    // A request that may run over maxmemory, such as a script with allow-oom, has the same margin as any
    // other.
    execution.memory_ceiling = std::max(maxmemory + (evicts ? maxmemory / 4 : 0), used) + (size_t{1} << 20);
  }
  // Like any other admitted write, it may always store about what it was sent. A refusal would break a
  // transaction or script in two, so there it may store any ordinary document. A script that has written may
  // build the largest value that its argument can describe.
  const size_t factor = execution.depth == 0 ? 3 : call.client.flags.fake && execution.changed ? 32 : 10;
  return std::max(execution.memory_ceiling - std::min(execution.memory_ceiling, used),
                  factor * request_bytes + 1024);
}

}  // namespace kvasir
