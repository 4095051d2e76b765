// The memory that an admitted execution may take. All its commands, of any type, share one ceiling:
//
//   until it has written   maxmemory, plus what eviction can take back afterwards
//   from then on           what the process can bear, because a refusal would leave it half done
//
// Until it has written, it must also fit the limit of its database (engine/memory/database_limits.h).
#pragma once

#include "keyspace/memory.h"
#include "state/core.h"

namespace kvasir {

inline constexpr const char* kNoMemoryRoom = "OOM command not allowed when used memory > 'maxmemory'.";
inline constexpr const char* kNoDatabaseRoom =
    "OOM command not allowed when the database's memory > 'database-maxmemory'.";
inline constexpr const char* kNoSpareMemory =
    "OOM command not allowed when its working memory does not fit in the system's free memory.";

// The memory that the process can bear for a while, if it otherwise takes `used` bytes or maxmemory.
size_t process_ceiling(const Settings& settings, size_t used = 0);
// The bytes that are left below the ceiling of the process, for all memory that does not count against
// maxmemory (docs/reference/memory.md). SIZE_MAX if the system's memory is not known.
size_t spare_memory(const Core& core);
// Whether a cgroup limits the process, and there is no maxmemory.
inline bool is_limited_by_container_alone(const Core& core) {
  return core.settings.maxmemory == 0 && !core.spare_memory.cgroup_stat_path.empty();
}
// A request may hold so much even if nothing is spare, because failing it would not help.
inline constexpr size_t kMinWorkingMemory = size_t{16} << 20;

// For commands that can build far more than their request holds: the bytes that the command may allocate now,
// for a value that it was sent as `request_bytes`. SIZE_MAX if there is no limit.
size_t memory_room(const Call& call, size_t request_bytes);
// Counts the refusal of a command that needs more than that, and returns the error of the tighter limit.
const char* memory_room_error(const Call& call);

// Whether database-maxmemory applies to a command that the client has sent, or runs in a script.
bool obeys_database_limits(const Core& core, const Client& c, const Command& command);
// Whether keys could be evicted from the database for its limit.
bool can_evict_from(const Core& core, const Database& db);
// The size above which one value may not be built in the command's database. SIZE_MAX if there is none.
size_t database_value_limit(const Call& call);
// Whether a value of that size may be built. If not, replies with an error.
bool check_database_limit(const Call& call, size_t value_bytes);

// The error for `command` if its transaction has taken all that the process can bear, otherwise nullptr.
const char* transaction_memory_error(const Core& core, Execution& execution, const Command& command);
// The same for a script, whose unlogged writes count too. Those of a transaction only replace its queue.
const char* script_memory_error(const Core& core, Execution& execution, const Command& command);

}  // namespace kvasir
