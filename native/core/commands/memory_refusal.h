// The limits that refuse a command for lack of memory (docs/reference/memory.md), and their errors.
#pragma once

#include <cstdint>
#include <expected>

#include "state/core.h"

namespace kvasir {

enum class MemoryLimit : uint8_t {
  kMaxmemory,       // also the ceiling of a request, which derives from it
  kContainer,       // a cgroup's limit, where there is no maxmemory
  kDatabase,        // database-maxmemory
  kProcessCeiling,  // the machine or cgroup has no memory to spare
  kTierLoad,        // the cold values that one command loads
  kSortResult,      // the list that one SORT stores
  kScriptFlags,     // maxmemory or the container, for a script that declares flags without allow-oom
};

struct MemoryRefusal {
  MemoryLimit limit;
  int db;  // the database that would have grown
};
using MemoryVerdict = std::expected<void, MemoryRefusal>;

inline MemoryVerdict exceeds(MemoryLimit limit, int db) { return std::unexpected(MemoryRefusal{limit, db}); }

// The error of kProcessCeiling. A long read (engine/slicing) gets it after its command has returned.
inline constexpr const char* kNoSpareMemory =
    "OOM command not allowed when its working memory does not fit in the system's free memory.";

// The limit of the whole server.
inline MemoryLimit server_memory_limit(const Core& core) {
  return core.settings.maxmemory != 0 ? MemoryLimit::kMaxmemory : MemoryLimit::kContainer;
}

// Counts the refusal of a write in INFO dbstats, and returns the error for the client.
[[gnu::cold]] const char* refuse_oom(Core& core, const Command& command, MemoryRefusal refusal);
inline const char* refuse_oom(const Call& call, MemoryLimit limit) {
  return refuse_oom(call.core, call.command, {limit, call.client.db});
}

}  // namespace kvasir
