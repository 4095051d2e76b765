// Helpers shared by the BF commands. A function that returns false has replied with an error.
#pragma once

#include "commands/found_value.h"
#include "commands/memory_room.h"
#include "commands/module_dialect.h"
#include "types/bloom/chain.h"

namespace kvasir::bloom {

inline constexpr const char* kNotFound = "ERR not found";

inline bool fail(const Call& call, Slice error) {
  call.reply().error(error);
  return false;
}

bool wrong_arity(const Call& call);
bool check_status(const Call& call, Status status);

inline bool is_filter(const Entry& entry) {
  return entry.type() == kValkeyBloom || entry.type() == kRedisBloom;
}
// Checks that the entry is a Bloom filter or nullptr (a missing key).
bool check_filter(const Call& call, const Entry* entry);
// Returns the filter under the key in argument 1, or nullptr after replying with an error.
const Chain* require_filter(const Call& call);

inline uint64_t max_bytes(const Call& call) {
  return is_replayed(call) ? kMaxBytes : call.core.settings.bloom.max_bytes;
}

// The size limit for a chain that takes `present` bytes, lowered to what maxmemory leaves.
inline uint64_t affordable_bytes(const Call& call, uint64_t present, size_t request_bytes = 0) {
  return std::min(max_bytes(call),
                  present + std::min<uint64_t>(memory_room(call, request_bytes).bytes, kMaxBytes));
}
// Like check_status(), for an operation that was limited to affordable_bytes().
inline bool check_status(const Call& call, Status status, uint64_t affordable) {
  return status == Status::kTooLarge && affordable < max_bytes(call)
             ? fail(call, refuse_oom(call, memory_room(call).limit))
             : check_status(call, status);
}

// Declares that the running write is one that only a replica with the chain's own hash scheme can apply.
inline void note_scheme(const Call& call, const Chain& chain) {
  note_inapplicable(call,
                    chain.recipe().scheme == Scheme::kRedis ? ReplicaKind::kValkey : ReplicaKind::kRedis);
}

inline void reply_flag(const Call& call, bool flag) {
  wants_redis_shapes(call) ? call.reply().boolean(flag) : call.reply().integer(flag ? 1 : 0);
}

inline void store(KeyWriter& key, std::unique_ptr<Chain> chain) {
  const Type type = chain->type();
  key.create(type, to_collection(std::move(chain)));
}

}  // namespace kvasir::bloom
