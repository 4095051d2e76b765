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
         request_memory_limit(call.core.settings) + call.core.executor->memory_not_counted();
}

void reply_copy(const Call& call, const StrBuf* loaded, Slice bytes) {
  Client& c = call.client;
  const size_t before = c.out.bytes() - c.out.ref_bytes();
  // A reference would escape the bound on copies if the key were deleted or overwritten, as by GETDEL.
  const bool refers = loaded != nullptr && !call.core.settings.bounds_reply_copies;
  refers ? call.reply().bulk(loaded, bytes) : call.reply().bulk(bytes);
  const size_t copied = c.out.bytes() - c.out.ref_bytes() - before;
  if (c.flags.fake || copied == 0) return;
  c.reply_copies.add(copied, c.net_out, c.net_out + c.out.bytes());
  MemoryAccount::current().reply_copy_bytes += copied;
}

[[gnu::noinline]] bool check_cold_keys_fit(const Call& call) {
  if (call.execution.depth > 0) prefetch_cold_values(call.core, call.client.db, call.command, call.argv);
  if (can_load(call, call.argv.size() * ColdRef::kMaxSize)) return true;
  size_t bytes = 0;
  each_cold_value(call.ks(), call.client.db, call.command, call.argv,
                  [&](ColdRef ref) { bytes += ref.size(); });
  if (can_load(call, bytes)) return true;
  call.reply().error(refuse_oom(call, MemoryLimit::kTierLoad));
  return false;
}

}  // namespace kvasir
