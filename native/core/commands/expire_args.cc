#include "commands/expire_args.h"

#include <algorithm>

#include "base/math/numbers.h"

namespace kvasir {

namespace {

// A word of up to eight bytes as a number. It equals that of an option, which has only letters, if the two
// differ at most in case.
constexpr uint64_t pack_option(std::string_view word) {
  uint64_t packed = 0;
  for (const char c : word) packed = packed << 8 | static_cast<unsigned char>(c) | 0x20;
  return packed;
}

struct OptionRule {
  uint64_t word;
  uint32_t flag;
  uint32_t excluded_by;  // options that must not precede it
  uint32_t commands;     // bit per OptionsOf
  bool takes_argument;
};

constexpr uint32_t bit(OptionsOf c) { return 1U << static_cast<uint32_t>(c); }
constexpr uint32_t kSetters = bit(OptionsOf::kSet) | bit(OptionsOf::kMsetex) | bit(OptionsOf::kHsetex);
constexpr uint32_t kGetters = bit(OptionsOf::kGetex) | bit(OptionsOf::kHgetex);
constexpr uint32_t kKeepOrPersist = kOptKeepTtl | kOptPersist;
constexpr uint32_t kAnyCondition = kOptNx | kOptXx | kOptAnyComparison;

constexpr OptionRule kRules[] = {
    {pack_option("EX"), kOptEx, kKeepOrPersist | kOptPx | kOptExat | kOptPxat, kSetters | kGetters, true},
    {pack_option("PX"), kOptPx, kKeepOrPersist | kOptEx | kOptExat | kOptPxat, kSetters | kGetters, true},
    {pack_option("EXAT"), kOptExat, kKeepOrPersist | kOptEx | kOptPx | kOptPxat, kSetters | kGetters, true},
    {pack_option("PXAT"), kOptPxat, kKeepOrPersist | kOptEx | kOptPx | kOptExat, kSetters | kGetters, true},
    {pack_option("NX"), kOptNx, kOptXx | kOptIfeq, kSetters, false},
    {pack_option("XX"), kOptXx, kOptNx | kOptIfeq, kSetters, false},
    {pack_option("GET"), kOptGet, 0, bit(OptionsOf::kSet), false},
    {pack_option("IFEQ"), kOptIfeq, kAnyCondition, bit(OptionsOf::kSet), true},
    {pack_option("KEEPTTL"), kOptKeepTtl, kOptPersist | kOptAnyTime, kSetters, false},
    {pack_option("PERSIST"), kOptPersist, kOptKeepTtl | kOptAnyTime, kGetters, false},
    {pack_option("FNX"), kOptFnx, kOptFxx, bit(OptionsOf::kHsetex), false},
    {pack_option("FXX"), kOptFxx, kOptFnx, bit(OptionsOf::kHsetex), false},
    {pack_option("IFNE"), kOptIfne, kAnyCondition & ~kOptIfne, bit(OptionsOf::kSet), true},
    {pack_option("IFDEQ"), kOptIfdeq, kAnyCondition & ~kOptIfdeq, bit(OptionsOf::kSet), true},
    {pack_option("IFDNE"), kOptIfdne, kAnyCondition & ~kOptIfdne, bit(OptionsOf::kSet), true},
};

const OptionRule* find_rule(Slice word) {
  if (word.size > sizeof(uint64_t)) return nullptr;
  const uint64_t packed = pack_option(word.view());
  for (const OptionRule& rule : kRules) {
    if (rule.word == packed) return &rule;
  }
  return nullptr;
}

bool option_conflicts(const Call& call, const OptionRule& rule, const SetOptions& earlier) {
  const uint32_t conflicts = earlier.flags & rule.excluded_by;
  // Redis accepts XX or another IFEQ after IFEQ and propagates such a command, so a replayed command may have
  // that conflict.
  return conflicts != 0 && !(conflicts == kOptIfeq && call.is_replay());
}

}  // namespace

uint32_t find_set_option(Slice word) {
  const OptionRule* rule = find_rule(word);
  return rule == nullptr ? 0 : rule->flag;
}

bool parse_set_options(const Call& call, OptionsOf command, int from, int to, SetOptions* out) {
  for (int i = from; i < to; i++) {
    const OptionRule* rule = find_rule(call.arg(i));
    // If a time option is repeated, Valkey rewrites only the last one to PXAT when it propagates the command.
    if (rule != nullptr && rule->flag == kOptPxat && call.is_replay()) out->flags &= ~kOptAnyTime;
    if (rule == nullptr || (rule->commands & bit(command)) == 0 || option_conflicts(call, *rule, *out) ||
        (rule->takes_argument && i + 1 == to)) {
      call.syntax_error();
      return false;
    }
    out->flags |= rule->flag;
    if (rule->takes_argument) {
      i++;
      ((rule->flag & kOptAnyComparison) != 0 ? out->compare_arg : out->time_arg) = i;
    }
  }
  return true;
}

[[gnu::flatten]] bool parse_deadline(const Call& call, int arg, TimeUnit unit, int64_t base_ms, int64_t min,
                                     int64_t* deadline_ms) {
  int64_t time;
  if (!parse_i64(call.arg(arg), &time)) {
    call.not_an_integer();
    return false;
  }
  int64_t ms;
  if (time < min || __builtin_mul_overflow(time, static_cast<int64_t>(unit), &ms) ||
      __builtin_add_overflow(ms, base_ms, &ms)) {
    invalid_expire_time(call);
    return false;
  }
  *deadline_ms = ms < 0 ? 0 : ms;
  return true;
}

bool parse_deadline(const Call& call, const SetOptions& options, int64_t* deadline_ms) {
  *deadline_ms = kNoExpiry;
  if (!options.has(kOptAnyTime)) return true;
  const TimeUnit unit = options.has(kOptEx | kOptExat) ? TimeUnit::kSeconds : TimeUnit::kMilliseconds;
  const int64_t base = options.has(kOptEx | kOptPx) ? call.ks().now_ms : 0;
  return parse_deadline(call, options.time_arg, unit, base, 1, deadline_ms);
}

bool parse_conditions(const Call& call, int from, int to, uint32_t* out) {
  *out = 0;
  for (int i = from; i < to; i++) {
    const Slice word = call.arg(i);
    if (equals_nocase(word, "nx")) {
      *out |= kIfNone;
    } else if (equals_nocase(word, "xx")) {
      *out |= kIfAny;
    } else if (equals_nocase(word, "gt")) {
      *out |= kIfGreater;
    } else if (equals_nocase(word, "lt")) {
      *out |= kIfLess;
    } else {
      // The message ends at the first NUL of the option.
      const std::string shown = word.str();
      call.reply().error(std::string("ERR Unsupported option ") + shown.c_str());
      return false;
    }
  }
  if ((*out & kIfNone) && (*out & (kIfAny | kIfGreater | kIfLess))) {
    call.reply().error("ERR NX and XX, GT or LT options at the same time are not compatible");
    return false;
  }
  if ((*out & kIfGreater) && (*out & kIfLess)) {
    call.reply().error("ERR GT and LT options at the same time are not compatible");
    return false;
  }
  return true;
}

bool condition_holds(uint32_t conditions, int64_t current, int64_t wanted) {
  const bool none = current == kNoExpiry;
  if ((conditions & kIfNone) && !none) return false;
  if ((conditions & kIfAny) && none) return false;
  if ((conditions & kIfGreater) && (none || wanted <= current)) return false;
  if ((conditions & kIfLess) && !none && wanted >= current) return false;
  return true;
}

int64_t deadline_as_reply(int64_t deadline_ms, TimeUnit unit, bool remaining, int64_t now_ms) {
  const int64_t ms = std::max<int64_t>(0, deadline_ms - (remaining ? now_ms : 0));
  if (unit == TimeUnit::kMilliseconds) return ms;
  // In unsigned arithmetic: a deadline may be near the end of its range.
  return static_cast<int64_t>((static_cast<uint64_t>(ms) + 500) / 1000);
}

[[gnu::noinline]] void invalid_expire_time(const Call& call) {
  call.reply().errorf("ERR invalid expire time in '%s' command", call.command.fullname.c_str());
}

void delete_past_deadline(const Call& call, KeyWriter& key) {
  const bool lazy = call.ks().lazyfree_expire;
  key.remove(lazy);
  key.changed(kNotifyExpired, "expired");
  call.ks().stats.expired++;
  if (call.propagating()) call.propagation().rewrite({lazy ? "UNLINK" : "DEL", key.name()});
}

}  // namespace kvasir
