// Expiry arguments: parsing EX, PX, EXAT, PXAT, KEEPTTL, PERSIST and the other options of SET, GETEX, MSETEX,
// HSETEX and HGETEX, converting a time to a deadline, and deleting a key whose new deadline has already
// passed. Shared with the EXPIRE family.
//
// A deadline is Unix time in milliseconds. "Now" is the keyspace's clock for the running command.
#pragma once

#include <cstdint>

#include "commands/found_value.h"
#include "state/core.h"

namespace kvasir {

enum SetOption : uint32_t {
  kOptNx = 1 << 0,
  kOptXx = 1 << 1,
  kOptIfeq = 1 << 2,
  kOptGet = 1 << 3,
  kOptKeepTtl = 1 << 4,
  kOptPersist = 1 << 5,
  kOptEx = 1 << 6,
  kOptPx = 1 << 7,
  kOptExat = 1 << 8,
  kOptPxat = 1 << 9,
  kOptFnx = 1 << 10,
  kOptFxx = 1 << 11,
  kOptIfne = 1 << 12,
  kOptIfdeq = 1 << 13,
  kOptIfdne = 1 << 14,
  kOptAnyComparison = kOptIfeq | kOptIfne | kOptIfdeq | kOptIfdne,
  kOptAnyTime = kOptEx | kOptPx | kOptExat | kOptPxat,
};

// Which options a command takes.
enum class OptionsOf : uint8_t { kSet, kMsetex, kGetex, kHsetex, kHgetex };

struct SetOptions {
  uint32_t flags = 0;
  int time_arg = 0;     // index of the time argument, with kOptAnyTime; it follows its option
  int compare_arg = 0;  // index of the value or digest argument, with kOptAnyComparison

  [[nodiscard]] bool has(uint32_t any) const { return (flags & any) != 0; }
};

// The SetOption that the word names, or 0.
uint32_t find_set_option(Slice word);
// Reads the options in arguments [from, to). False: a syntax error was replied.
bool parse_set_options(const Call& call, OptionsOf command, int from, int to, SetOptions* out);

enum class TimeUnit : int64_t { kMilliseconds = 1, kSeconds = 1000 };

// Parses argument `arg` as a time of at least `min`, and adds `base_ms` (0 or now) to get the deadline. A
// negative deadline becomes 0. Returns false after replying with an error.
bool parse_deadline(const Call& call, int arg, TimeUnit unit, int64_t base_ms, int64_t min,
                    int64_t* deadline_ms);
// Parses the time in `options`, which must be positive. The deadline is kNoExpiry if they have none.
bool parse_deadline(const Call& call, const SetOptions& options, int64_t* deadline_ms);

// Conditions on the current deadline: NX, XX, GT and LT.
enum DeadlineCondition : uint32_t { kIfNone = 1, kIfAny = 2, kIfGreater = 4, kIfLess = 8 };
// Reads the conditions in arguments [from, to). False: an error was replied.
bool parse_conditions(const Call& call, int from, int to, uint32_t* out);
// Whether `wanted` may replace `current`. No deadline counts as an infinite one.
bool condition_holds(uint32_t conditions, int64_t current, int64_t wanted);

// "invalid expire time in '…' command"
void invalid_expire_time(const Call& call);

// Whether setting this deadline deletes the key at once. Always false while loading or on a replica: the key
// is then stored anyway, until a later command from the AOF or the primary deletes it.
inline bool deadline_is_past(const Call& call, int64_t deadline_ms) {
  return call.ks().deadline_passed(deadline_ms);
}

// The remaining time (TTL) or the deadline itself (EXPIRETIME), for a reply. Seconds are rounded.
int64_t deadline_as_reply(int64_t deadline_ms, TimeUnit unit, bool remaining, int64_t now_ms);

// Deletes the existing key because the command gave it a deadline that is past, with statistics and
// notification; the command is propagated as DEL or UNLINK. Replies nothing.
void delete_past_deadline(const Call& call, KeyWriter& key);

}  // namespace kvasir
