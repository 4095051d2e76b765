// HINCRBY and HINCRBYFLOAT.
#include <cmath>

#include "base/math/extended_float.h"
#include "base/math/numbers.h"
#include "datatypes/hash/descriptor.h"
#include "datatypes/hash/hash_value.h"

namespace kvasir {

namespace {

// Stores the sum, keeping the field's deadline, and reports the change with `event`.
void store_sum(const Call& call, HashWriter& hash, Slice digits, int64_t deadline, const char* event) {
  if (!hash.exists()) hash.create(Type::kHash, hash_make(call.core.settings.encodings, 1, 0));
  const HashStored stored = hash.prefers_undo()
                                ? hash.set_field_undoably(call.arg(2), {digits})
                                : hash.set_field(call.arg(2), {digits}, deadline, false, call.known_hash(2));
  hash.changed_field(event, stored);
}

// Propagates the result and the deadline, since the field may have expired on only one of primary and
// replica.
void propagate_sum(const Call& call, const HashWriter& hash, Slice digits, int64_t deadline) {
  const Slice key = hash.name();
  if (deadline == kNoExpiry) return call.propagation().rewrite({"HSET", key, call.arg(2), digits});
  char text[kInt64Chars];
  const Slice time(text, format_i64(text, deadline));
  if (is_keyword_like(key)) {
    call.propagation().rewrite({"HSET", key, call.arg(2), digits});
    return call.propagation().also({"HPEXPIREAT", key, time, "FIELDS", "1", call.arg(2)});
  }
  call.propagation().rewrite({"HSETEX", key, "PXAT", time, "FIELDS", "1", call.arg(2), digits});
}

void hincrby_command(Call& call) {
  int64_t delta;
  if (!parse_i64(call.arg(3), &delta)) return call.not_an_integer();
  HashWriter hash(call, Lookup::kUpsert);
  if (!check_type(call, hash, Type::kHash)) return;
  int64_t sum = 0;
  HashValue value;
  if (hash.get_field(call.arg(2), &value, call.known_hash(2))) {
    sum = value.number;
    if (!value.is_int && !parse_i64(value.text, &sum)) {
      return call.reply().error("ERR hash value is not an integer");
    }
  }
  if (__builtin_add_overflow(sum, delta, &sum)) {
    return call.reply().error("ERR increment or decrement would overflow");
  }
  char text[kInt64Chars];
  const Slice digits(text, format_i64(text, sum));
  store_sum(call, hash, digits, value.deadline, "hincrby");
  call.reply().integer(sum);
  if (hash.had_deadlines() && call.propagating()) propagate_sum(call, hash, digits, value.deadline);
}

void hincrbyfloat_command(Call& call) {
  long double delta;
  if (!parse_long_double(call.arg(3), &delta)) return call.reply().error("ERR value is not a valid float");
  if (std::isnan(delta) || std::isinf(delta)) return call.reply().error("ERR value is NaN or Infinity");
  HashWriter hash(call, Lookup::kUpsert);
  if (!check_type(call, hash, Type::kHash)) return;
  long double sum = 0;
  HashValue value;
  if (hash.get_field(call.arg(2), &value, call.known_hash(2))) {
    if (value.is_int) {
      sum = static_cast<long double>(value.number);
    } else if (!parse_long_double(value.text, &sum)) {
      return call.reply().error("ERR hash value is not a float");
    }
  }
  sum = add_extended(sum, delta);
  if (std::isnan(sum) || std::isinf(sum)) {
    return call.reply().error("ERR increment would produce NaN or Infinity");
  }
  char text[kLongDoubleChars];
  const Slice digits(text, format_long_double_human(text, sum));
  store_sum(call, hash, digits, value.deadline, "hincrbyfloat");
  call.reply().bulk(digits);
  // Always propagate the result, since a replica's floating-point arithmetic may differ.
  if (call.propagating()) propagate_sum(call, hash, digits, value.deadline);
}

}  // namespace

void register_hash_counter_commands(HandlerMap& map) {
  map["hincrby"] = hincrby_command;
  map["hincrbyfloat"] = hincrbyfloat_command;
}

}  // namespace kvasir
