// maxmemory for commands that can build far more than their request holds.
#pragma once

#include <algorithm>

#include "base/alloc.h"
#include "state/core.h"

namespace kvasir {

inline constexpr const char* kNoMemoryRoom = "OOM command not allowed when used memory > 'maxmemory'.";

// The bytes that the command may allocate now, for a value that it was sent as `request_bytes`. SIZE_MAX if
// there is no limit.
inline size_t memory_room(const Call& call, size_t request_bytes) {
  const Settings& settings = call.core.settings;
  if (settings.maxmemory == 0 || call.is_replay() || (call.core.replica && settings.replica_ignore_maxmemory))
    return SIZE_MAX;
  // A cache is always full, and evicts only after the command.
  const bool evicts = settings.eviction.order != EvictionOrder::kNone && !settings.import_mode;
  const auto maxmemory = static_cast<size_t>(settings.maxmemory);
  const size_t ceiling =
      maxmemory + (evicts ? maxmemory / 4 : 0) + (size_t{1} << 20) + call.core.executor->memory_not_counted();
  // Like any other admitted write, it may always store about what it was sent. A script that has written must
  // not be aborted halfway, so it may build the largest value that its argument can describe.
  const size_t factor = call.client.flags.fake && call.execution.changed ? 32 : 3;
  return std::max(ceiling - std::min(ceiling, mem_used()), factor * request_bytes + 1024);
}

}  // namespace kvasir
