#include "commands/cold_keys.h"

#include "commands/memory_room.h"

namespace kvasir {

void prefetch_cold_values(Core& core, int db, const Command& command, std::span<const Slice> argv) {
  size_t bytes = 0;
  each_cold_value(core.keyspace, db, command, argv, [&](ColdRef ref) {
    if ((bytes += ref.size()) <= kMaxPrefetchedColdBytes) core.tier->prefetch(ref);
  });
}

bool can_load(const Call& call, size_t bytes) {
  if (bytes == 0 || call.execution.origin != Origin::kClient) return true;
  if (bytes > kMinWorkingMemory && bytes > spare_memory(call.core)) return false;
  // Unlike loaded values, the copies of compressed ones end with the command.
  if (call.core.tier == nullptr) return true;
  return used_memory() + bytes <=
         process_ceiling(call.core.settings) + call.core.executor->memory_not_counted();
}

[[gnu::noinline]] bool check_cold_keys_fit(const Call& call) {
  if (call.execution.depth > 0) prefetch_cold_values(call.core, call.client.db, call.command, call.argv);
  if (can_load(call, call.argv.size() * ColdRef::kMaxSize)) return true;
  size_t bytes = 0;
  each_cold_value(call.ks(), call.client.db, call.command, call.argv,
                  [&](ColdRef ref) { bytes += ref.size(); });
  if (can_load(call, bytes)) return true;
  call.reply().error(kTooMuchToLoad);
  return false;
}

}  // namespace kvasir
