// JSON commands that change numbers, strings and booleans.
#include <cmath>

#include "base/numbers.h"
#include "datatypes/json/descriptor.h"
#include "datatypes/json/json_query.h"
#include "types/json/builder.h"
#include "types/json/writer.h"

namespace kvasir::json {

namespace {

constexpr TargetType kToNumbers = {[](Value v) { return v.is_numeric(); },
                                   "WRONGTYPE JSON element is not a number"};
constexpr TargetType kToBooleans = {[](Value v) { return v.kind() == Kind::kBoolean; },
                                    "WRONGTYPE JSON element is not a bool"};

// Exact if both numbers and the result are 64-bit integers. `real` is the value of `operand`. False on
// overflow.
bool calculate(bool multiply, Value v, Value operand, double real, Builder& out) {
  if (int64_t exact = 0; v.kind() == Kind::kInteger && operand.kind() == Kind::kInteger &&
                         !(multiply ? __builtin_mul_overflow(v.integer(), operand.integer(), &exact)
                                    : __builtin_add_overflow(v.integer(), operand.integer(), &exact))) {
    out.integer(exact);
    return true;
  }
  const double result = multiply ? v.real() * real : v.real() + real;
  if (!std::isfinite(result)) return false;
  // Formats the result as valkey-json does, so that a replica running valkey-json stores the same text.
  if (multiply && result == std::trunc(result) && result >= -0x1p63 && result < 0x1p63) {
    out.integer(static_cast<int64_t>(result));
  } else {
    char text[kDoubleChars];
    out.number({text, format_double_long(text, result)});
  }
  return true;
}

// `results` has null for the matches that are not numbers.
void reply_numbers(const Call& call, const Query& query, std::span<const Owned> results) {
  Reply& reply = call.reply();
  const bool legacy = query.path().is_legacy();
  if (legacy) {
    while (!results.back().value().is_numeric()) results = results.first(results.size() - 1);
    results = results.last(1);
  }
  if (wants_redis_shapes(call)) {
    reply.array(static_cast<int64_t>(results.size()));
    for (const Owned& result : results) {
      const Value v = result.value();
      v.kind() == Kind::kInteger ? reply.integer(v.integer())
      : v.is_numeric()           ? reply.real(v.real())
                                 : reply.null();
    }
    return;
  }
  Writer out;
  if (!legacy) out.open('[');
  for (const Owned& result : results) {
    out.item();
    out.value(result.value());
  }
  if (!legacy) out.close(']');
  reply.bulk(out.text());
}

// JSON.NUMINCRBY key path number; JSON.NUMMULTBY key path number
void arithmetic_command(const Call& call, bool multiply) {
  const Parsed parsed = call.arg(3).size > kMaxTextBytes ? Parsed() : parse_text(call.arg(3), 0);
  const Value operand = parsed.value.value();
  if (!operand.is_numeric()) return call.reply().error("WRONGTYPE Value is not a number");
  KeyWriter key = write_key(call, 1);
  if (!require_document(call, key.entry())) return;
  Query query(call, root_of(key.view()), call.arg(2));
  if (!query.select_to_update(kToNumbers)) return;
  const double real = operand.real();
  std::vector<Owned> results(query.matches().size());
  int64_t growth = 0;
  Builder builder;
  for (size_t i = 0; i < results.size(); i++) {
    const Value v = query.matches()[i].value;
    if (!v.is_numeric()) continue;
    if (!calculate(multiply, v, operand, real, builder))
      return call.reply().error(multiply ? "OVERFLOW Multiplication would overflow"
                                         : "OVERFLOW Addition would overflow");
    results[i] = builder.finish();
    growth += static_cast<int64_t>(text_size(results[i].value()) - text_size(v));
  }
  if (!check_growth(call, query.root(), growth)) return;
  reply_numbers(call, query, results);
  const size_t edits = query.edit(key.edit(), kToNumbers, [&](Editor& editor, Location location, size_t i) {
    editor.replace(location, std::move(results[i]));
  });
  declare(key, multiply ? "json.nummultby" : "json.numincrby", edits);
}

// JSON.STRAPPEND key [path] string
void strappend_command(Call& call) {
  if (!check_max_args(call, 4)) return;
  KeyWriter key = write_key(call, 1);
  if (!require_document(call, key.entry())) return;
  Query query(call, root_of(key.view()), call.argc() == 4 ? call.arg(2) : Slice("."));
  Parsed parsed;
  if (!query.select_to_update(kToStrings) || !value_arg(call, call.argc() - 1, &parsed)) return;
  const Value suffix = parsed.value.value();
  if (suffix.kind() != Kind::kString) return call.reply().error("WRONGTYPE Value is not a string");
  if (!check_growth(call, query.root(),
                    query.count(kToStrings) * static_cast<int64_t>(text_size(suffix) - 2)))
    return;
  const auto reply_length = [&](size_t i) {
    call.reply().integer(static_cast<int64_t>(query.matches()[i].value.text().size + suffix.text().size));
  };
  query.reply(kToStrings, reply_length, true);
  const size_t edits = query.edit(key.edit(), kToStrings, [&](Editor& editor, Location location, size_t) {
    editor.append_string(location, suffix);
  });
  declare(key, "json.strappend", edits);
}

// JSON.TOGGLE key [path]
void toggle_command(Call& call) {
  if (!check_max_args(call, 3)) return;
  KeyWriter key = write_key(call, 1);
  if (!require_document(call, key.entry())) return;
  Query query(call, root_of(key.view()), path_arg(call, 2));
  if (!query.select(Selection::Purpose::kUpdate) || !query.check_legacy(kToBooleans)) return;
  int64_t growth = 0;
  for (const Match& match : query.matches()) {
    if (kToBooleans.to(match.value)) growth += match.value.boolean() ? 1 : -1;
  }
  if (!check_growth(call, query.root(), growth)) return;
  query.reply(kToBooleans, [&](size_t i) {
    const bool now = !query.matches()[i].value.boolean();
    query.path().is_legacy() ? call.reply().bulk(now ? "true" : "false") : call.reply().integer(now ? 1 : 0);
  });
  const size_t edits = query.edit(key.edit(), kToBooleans, [](Editor& editor, Location location, size_t) {
    const uint8_t packed = editor.at(location).boolean() ? kTagFalse : kTagTrue;
    editor.replace(location, Owned(Value(&packed)));
  });
  declare(key, "json.toggle", edits);
}

}  // namespace

void register_scalar_commands(HandlerMap& map) {
  map["json.numincrby"] = [](Call& call) { arithmetic_command(call, false); };
  map["json.nummultby"] = [](Call& call) { arithmetic_command(call, true); };
  map["json.strappend"] = strappend_command;
  map["json.toggle"] = toggle_command;
}

}  // namespace kvasir::json
