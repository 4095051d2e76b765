// INCR, DECR, INCRBY, DECRBY and INCRBYFLOAT.
#include <cmath>
#include <limits>

#include "base/math/extended_float.h"
#include "base/math/numbers.h"
#include "commands/found_value.h"
#include "datatypes/string/descriptor.h"
#include "keyspace/plain_string.h"

namespace kvasir {

namespace {

void incr_by(const Call& call, int64_t delta) {
  KeyWriter key = write_key(call, 1, Lookup::kUpsert);
  int64_t value = 0;
  if (const Entry* e = key.entry()) {
    if (e->type() != Type::kString) return call.wrong_type();
    if (e->is_int()) {
      value = e->int_value();
    } else if (!parse_i64(PlainString(*e).bytes(), &value)) {
      return call.not_an_integer();
    }
  }
  if (__builtin_add_overflow(value, delta, &value)) {
    call.reply().error("ERR increment or decrement would overflow");
    return;
  }
  if (!key.exists() || !key.entry()->is_int() || !key.edit_string()->try_set_int(value)) {
    key.set(Entry::make_int(key.name(), value, key.expire_ms()));
  }
  key.changed(kNotifyString, "incrby");
  call.reply().integer(value);
}

void incr_command(Call& call) { incr_by(call, 1); }
void decr_command(Call& call) { incr_by(call, -1); }

void incrby_command(Call& call) {
  int64_t delta;
  if (!parse_i64(call.arg(2), &delta)) return call.not_an_integer();
  incr_by(call, delta);
}

void decrby_command(Call& call) {
  int64_t delta;
  if (!parse_i64(call.arg(2), &delta)) return call.not_an_integer();
  if (delta == std::numeric_limits<int64_t>::min()) {
    call.reply().error("ERR decrement would overflow");
    return;
  }
  incr_by(call, -delta);
}

void incrbyfloat_command(Call& call) {
  KeyWriter key = write_key(call, 1);
  long double value = 0;
  long double delta;
  if (const Entry* e = key.entry()) {
    if (e->type() != Type::kString) return call.wrong_type();
    if (e->is_int()) {
      value = static_cast<long double>(e->int_value());
    } else if (!parse_long_double(PlainString(*e).bytes(), &value)) {
      call.reply().error("ERR value is not a valid float");
      return;
    }
  }
  if (!parse_long_double(call.arg(2), &delta)) {
    call.reply().error("ERR value is not a valid float");
    return;
  }
  value = add_extended(value, delta);
  if (std::isnan(value) || std::isinf(value)) {
    call.reply().error("ERR increment would produce NaN or Infinity");
    return;
  }
  char text[kLongDoubleChars];
  const Slice digits(text, format_long_double_human(text, value));
  // The result stays text even when it looks like an integer.
  key.set(Entry::make_text(key.name(), digits, key.expire_ms()));
  key.changed(kNotifyString, "incrbyfloat");
  call.reply().bulk(digits);
  // Propagate the result, since a replica's floating-point arithmetic may differ.
  if (call.propagating()) call.propagation().rewrite({"SET", key.name(), digits, "KEEPTTL"});
}

}  // namespace

void register_string_counter_commands(HandlerMap& map) {
  map["incr"] = incr_command;
  map["decr"] = decr_command;
  map["incrby"] = incrby_command;
  map["decrby"] = decrby_command;
  map["incrbyfloat"] = incrbyfloat_command;
}

}  // namespace kvasir
