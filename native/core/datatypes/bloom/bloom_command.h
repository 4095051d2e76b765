// Helpers shared by the BF commands. A function that returns false has replied with an error.
#pragma once

#include "commands/found_value.h"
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

// Checks that the entry is a Bloom filter or nullptr (a missing key).
bool check_filter(const Call& call, const Entry* entry);
// Returns the filter under the key in argument 1, or nullptr after replying with an error.
const Chain* require_filter(const Call& call);

inline uint64_t max_bytes(const Call& call) {
  return is_replayed(call) ? kMaxBytes : call.core.settings.bloom.max_bytes;
}

inline void reply_flag(const Call& call, bool flag) {
  wants_redis_shapes(call) ? call.reply().boolean(flag) : call.reply().integer(flag ? 1 : 0);
}

inline void store(KeyWriter& key, std::unique_ptr<Chain> chain) {
  const Type type = chain->type();
  key.create(type, to_collection(std::move(chain)));
}

}  // namespace kvasir::bloom
