// The memory that an admitted execution may take. All its commands, of any type, share one ceiling:
//
//   until it has written   maxmemory, plus what eviction can take back afterwards
//   from then on           request_memory_limit(), because a refusal would leave it half done
//
// Until it has written, it must also fit the limit of its database (engine/memory/database_limits.h).
#pragma once

#include "commands/memory_refusal.h"
#include "keyspace/memory.h"
#include "state/core.h"

namespace kvasir {

// The ceiling of a request that has written, if the server otherwise takes `used` bytes or maxmemory.
size_t request_memory_limit(const Settings& settings, size_t used = 0);
// The bytes that are left below the ceiling of the process, for all memory that does not count against
// maxmemory (docs/reference/memory.md). SIZE_MAX if the system's memory is not known.
size_t spare_memory(const Core& core);
// Whether a cgroup limits the process, and there is no maxmemory.
inline bool is_limited_by_container_alone(const Core& core) {
  return core.settings.maxmemory == 0 && !core.spare_memory.cgroup_stat_path.empty();
}
// A request may hold so much even if nothing is spare, because failing it would not help.
inline constexpr size_t kMinWorkingMemory = size_t{16} << 20;

struct MemoryRoom {
  size_t bytes;       // SIZE_MAX if there is no limit
  MemoryLimit limit;  // the one that a larger growth would pass
};
// For commands that can build far more than their request holds: what the command may allocate now, for a
// value that it was sent as `request_bytes`.
MemoryRoom memory_room(const Call& call, size_t request_bytes = 0);
// Whether the command may allocate `bytes`. If not, replies with an error.
bool check_memory_room(const Call& call, size_t bytes, size_t request_bytes = 0);

// Whether database-maxmemory applies to a command that the client has sent, or runs in a script.
bool obeys_database_limits(const Core& core, const Client& c, const Command& command);
// Whether keys could be evicted from the database for its limit.
bool can_evict_from(const Core& core, const Database& db);
// The size above which one value may not be built in the command's database. SIZE_MAX if there is none.
size_t database_value_limit(const Call& call);
// Whether a value of that size may be built. If not, replies with an error.
bool check_database_limit(const Call& call, size_t value_bytes);

// Whether a transaction or script may go on with `command`, which runs in database `db`. A script's unlogged
// writes count as its memory. Those of a transaction only replace its queue.
enum class Nesting : uint8_t { kTransaction, kScript };
MemoryVerdict check_ceilings(const Core& core, Execution& execution, Nesting nesting, const Command& command,
                             int db);

}  // namespace kvasir
