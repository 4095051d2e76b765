// Helpers shared by the CF, CMS, TOPK and TDIGEST commands. A function that returns false or nullptr has
// replied with an error.
#pragma once

#include "base/math/numbers.h"
#include "commands/found_value.h"
#include "commands/memory_room.h"
#include "commands/module_dialect.h"
#include "datatypes/sketch/descriptor.h"

namespace kvasir::sketch {

inline bool fail(const Call& call, Slice error) {
  call.reply().error(error);
  return false;
}

inline void reply_wrong_arity(const Call& call) {
  fail(call, "ERR wrong number of arguments for '" + call.command.fullname + "' command");
}

template <class S>
inline constexpr const char* kMissing = "ERR not found";
template <>
inline constexpr const char* kMissing<CountMin> = "CMS: key does not exist";
template <>
inline constexpr const char* kMissing<TopK> = "TopK: key does not exist";
template <>
inline constexpr const char* kMissing<TDigest> = "ERR T-Digest: key does not exist";

template <class S>
const S* require(const Call& call, const Entry* entry) {
  if (entry == nullptr) fail(call, kMissing<S>);
  const FoundValue found = expect_type(call, entry, S::kType);
  return found ? &as<S>(found.collection()) : nullptr;
}

template <class S>
const S* read_key(const Call& call, int key_arg = 1) {
  return require<S>(call, call.ks().lookup_read(call.db(), call.key(key_arg)));
}

inline constexpr const char* kTooLarge = "ERR the value would exceed the size limit of its type";
inline constexpr const char* kAboveUsageLimit = "ERR the value would exceed bf.bloom-memory-usage-limit";
inline constexpr const char* kNoMemory = "ERR Insufficient memory";

inline uint64_t usage_limit(const Call& call) {
  return is_replayed(call) ? UINT64_MAX : call.core.settings.bloom.max_bytes;
}

// Why a value may not grow from `present` to `bytes`, or nullptr if it may. This does not reply.
inline const char* size_refusal(const Call& call, uint64_t present, uint64_t bytes, uint64_t type_limit) {
  if (bytes > type_limit) return kTooLarge;
  if (bytes > usage_limit(call)) return kAboveUsageLimit;
  const MemoryRoom room = memory_room(call);
  return bytes - present > room.bytes ? refuse_oom(call, room.limit) : nullptr;
}

inline bool check_size(const Call& call, uint64_t bytes, uint64_t type_limit = kMaxWholeBytes) {
  const char* const refusal = size_refusal(call, 0, bytes, type_limit);
  return refusal == nullptr || fail(call, refusal);
}

// Stores the result of S::make() under a missing key.
template <class S>
bool store(const Call& call, KeyWriter& key, std::unique_ptr<S> sketch, const char* event) {
  if (sketch == nullptr) return fail(call, kNoMemory);
  key.create(S::kType, to_collection(std::move(sketch)));
  key.changed(kNotifyGeneric, event);
  return true;
}

template <class Integer>
bool parse_positive(const Call& call, int arg, Integer* out, const char* error) {
  int64_t n = 0;
  if (!parse_i64(call.arg(arg), &n) || n < 1 || !std::in_range<Integer>(n)) return fail(call, error);
  *out = static_cast<Integer>(n);
  return true;
}

// The first argument from `from` on that is this word, or argc().
inline int find_word(const Call& call, int from, Slice word) {
  while (from < call.argc() && !equals_nocase(call.arg(from), word)) from++;
  return from;
}

// For an error after which the command is still propagated. In a replay, an error would mean that the copy
// has diverged.
inline void reply_item_error(const Call& call, Slice error) {
  is_replayed(call) ? call.reply().null() : call.reply().error(error);
}

// Replies with a map, whose last `more` pairs the caller adds.
inline void reply_properties(const Call& call,
                             std::initializer_list<std::pair<const char*, uint64_t>> properties,
                             int more = 0) {
  call.reply().map(std::ssize(properties) + more);
  for (const auto& [name, value] : properties) {
    call.reply().status(name);
    call.reply().integer(static_cast<int64_t>(value));
  }
}

}  // namespace kvasir::sketch
