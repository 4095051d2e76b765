#include "commands/memory_refusal.h"

#include <utility>

namespace kvasir {

const char* refuse_oom(Core& core, const Command& command, MemoryRefusal refusal) {
  if ((command.flags & kCmdReadonly) == 0) core.database_stats.of(refusal.db).refusals++;
  switch (refusal.limit) {
    case MemoryLimit::kMaxmemory:
      return "OOM command not allowed when used memory > 'maxmemory'.";
    case MemoryLimit::kContainer:
      return "OOM command not allowed when the memory limit of the container or cgroup is nearly reached.";
    case MemoryLimit::kDatabase:
      return "OOM command not allowed when the database's memory > 'database-maxmemory'.";
    case MemoryLimit::kProcessCeiling:
      return kNoSpareMemory;
    case MemoryLimit::kTierLoad:
      return "OOM command not allowed when the values that it loads from the tier do not fit in memory.";
    case MemoryLimit::kSortResult:
      return "OOM command not allowed when its result is larger than 'maxmemory'.";
    case MemoryLimit::kScriptFlags:
      return "OOM allow-oom flag is not set on the script, can not run it when used memory > 'maxmemory'";
  }
  std::unreachable();
}

}  // namespace kvasir
