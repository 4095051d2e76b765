// INCREX key [NX | XX] [BYINT n | BYFLOAT x] [LBOUND min] [UBOUND max] [SATURATE]
//        [EX | PX | EXAT | PXAT time | PERSIST] [ENX]
#include <algorithm>
#include <cmath>
#include <limits>

#include "base/math/extended_float.h"
#include "base/math/numbers.h"
#include "commands/expire_args.h"
#include "datatypes/string/descriptor.h"
#include "datatypes/string/string_value.h"

namespace kvasir {

namespace {

// BYINT and BYFLOAT both compute in long double. It holds every int64_t exactly, and does not round an
// overflowing sum back into the range of int64_t.
using CounterValue = long double;
static_assert(std::numeric_limits<CounterValue>::digits >= 64);

struct IncrexArguments {
  bool by_float = false, saturate = false;
  bool only_new = false, only_existing = false;  // NX, XX
  bool keep_existing_deadline = false;           // ENX
  CounterValue increment = 1, lower = 0, upper = 0;
  SetOptions expiry;
  int64_t deadline_ms = kNoExpiry;

  [[nodiscard]] CounterValue type_min() const { return by_float ? -type_max() : INT64_MIN; }
  [[nodiscard]] CounterValue type_max() const {
    return by_float ? std::numeric_limits<CounterValue>::max() : INT64_MAX;
  }
};

bool reject_increx(const Call& call, const char* error) {
  call.reply().error(error);
  return false;
}

bool parse_counter_value(const Call& call, Slice text, bool by_float, const char* name, CounterValue* value) {
  if (by_float) {
    if (parse_long_double(text, value)) return true;
  } else if (int64_t n; parse_i64(text, &n)) {
    *value = n;
    return true;
  }
  call.reply().errorf("ERR %s is not %s", name, by_float ? "a valid float" : "an integer or out of range");
  return false;
}

bool parse_increx(const Call& call, IncrexArguments* a) {
  int increment_arg = 0, lower_arg = 0, upper_arg = 0;
  const auto number = [&](int arg, const char* name, CounterValue* value) {
    return arg == 0 || parse_counter_value(call, call.arg(arg), a->by_float, name, value);
  };
  for (int i = 2; i < call.argc(); i++) {
    const Slice word = call.arg(i);
    const bool more = i + 1 < call.argc();
    const uint32_t expiry = a->expiry.flags == 0 ? find_set_option(word) : 0;
    if (more && increment_arg == 0 && (equals_nocase(word, "byint") || equals_nocase(word, "byfloat"))) {
      a->by_float = equals_nocase(word, "byfloat");
      increment_arg = ++i;
      if (!number(increment_arg, "Increment", &a->increment)) return false;
      if (std::isinf(a->increment)) return reject_increx(call, "ERR BYFLOAT increment cannot be Infinity");
    } else if (more && lower_arg == 0 && equals_nocase(word, "lbound")) {
      lower_arg = ++i;
    } else if (more && upper_arg == 0 && equals_nocase(word, "ubound")) {
      upper_arg = ++i;
    } else if (more && (expiry & kOptAnyTime) != 0) {
      a->expiry = {.flags = expiry, .time_arg = ++i};
    } else if (expiry == kOptPersist && !a->keep_existing_deadline) {
      a->expiry.flags = expiry;
    } else if (!a->keep_existing_deadline && !a->expiry.has(kOptPersist) && equals_nocase(word, "enx")) {
      a->keep_existing_deadline = true;
    } else if (!a->saturate && equals_nocase(word, "saturate")) {
      a->saturate = true;
    } else if (!a->only_new && !a->only_existing && equals_nocase(word, "nx")) {
      a->only_new = true;
    } else if (!a->only_new && !a->only_existing && equals_nocase(word, "xx")) {
      a->only_existing = true;
    } else {
      call.syntax_error();
      return false;
    }
  }
  a->lower = a->type_min();
  a->upper = a->type_max();
  if (!number(lower_arg, "LBOUND", &a->lower) || !number(upper_arg, "UBOUND", &a->upper)) return false;
  if (a->lower > a->upper) return reject_increx(call, "ERR LBOUND can't be greater than UBOUND");
  if (a->keep_existing_deadline && a->expiry.flags == 0)
    return reject_increx(call, "ERR ENX flag requires an expiration");
  return parse_deadline(call, a->expiry, &a->deadline_ms);
}

void reply_counter(const Call& call, bool by_float, CounterValue value, CounterValue applied) {
  call.reply().array(2);
  for (const CounterValue v : {value, applied}) {
    by_float ? call.reply().human_real(v) : call.reply().integer(static_cast<int64_t>(v));
  }
}

void store_counter(const Call& call, KeyWriter& key, const IncrexArguments& a, CounterValue value) {
  const int64_t old_deadline = key.expire_ms();
  const bool expires = a.deadline_ms != kNoExpiry && !(a.keep_existing_deadline && old_deadline != kNoExpiry);
  const bool persists = a.expiry.has(kOptPersist) && old_deadline != kNoExpiry;
  if (expires && deadline_is_past(call, a.deadline_ms)) {
    if (key.exists()) delete_key(call, key);
    return;
  }
  const int64_t deadline = expires || persists ? a.deadline_ms : old_deadline;
  char text[kLongDoubleChars];
  const Slice digits(text, a.by_float ? format_long_double_human(text, value)
                                      : format_i64(text, static_cast<int64_t>(value)));
  Entry* e = a.by_float ? Entry::make_text(key.name(), digits, deadline)
                        : Entry::make_int(key.name(), static_cast<int64_t>(value), deadline);
  key.set(e);
  key.changed(kNotifyString, a.by_float ? "incrbyfloat" : "incrby");
  if (expires || persists) key.add_event(kNotifyGeneric, expires ? "expire" : "persist");
  propagate_string(call, key.name(), digits, deadline);
}

void increx_command(Call& call) {
  IncrexArguments a;
  if (!parse_increx(call, &a)) return;
  KeyWriter key = write_key(call, 1);
  CounterValue old = 0;
  if (key.exists()) {
    if (key.entry()->type() != Type::kString) return call.wrong_type();
    if (!parse_counter_value(call, PlainString(*key.entry()).bytes(), a.by_float, "value", &old)) return;
    if (std::isinf(old)) return call.reply().error("ERR value cannot be Infinity");
  }
  if (key.exists() ? a.only_new : a.only_existing) return reply_counter(call, a.by_float, old, 0);
  const CounterValue sum = add_extended(old, a.increment);
  const CounterValue value = std::clamp(sum, a.lower, a.upper);
  if ((value != sum || std::isinf(sum)) && !a.saturate) return reply_counter(call, a.by_float, old, 0);
  const CounterValue applied = add_extended(value, -old);
  if (applied < a.type_min() || applied > a.type_max()) {
    return call.reply().errorf("ERR applied increment would %s", a.by_float ? "be Infinity" : "overflow");
  }
  store_counter(call, key, a, value);
  reply_counter(call, a.by_float, value, applied);
}

}  // namespace

void register_string_increx_command(HandlerMap& map) { map["increx"] = increx_command; }

}  // namespace kvasir
