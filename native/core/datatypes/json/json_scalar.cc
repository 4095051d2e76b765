// JSON commands that change numbers, strings and booleans.
#include <cmath>
#include <utility>

#include "base/math/numbers.h"
#include "base/math/portable_math.h"
#include "datatypes/json/descriptor.h"
#include "datatypes/json/json_query.h"
#include "types/json/builder.h"
#include "types/json/writer.h"

namespace kvasir::json {

namespace {

constexpr TargetType kToNumbers = {[](Value v) { return v.is_numeric(); },
                                   "WRONGTYPE JSON element is not a number",
                                   "ERR Path does not exist or does not contains a number"};
constexpr TargetType kToBooleans = {[](Value v) { return v.kind() == Kind::kBoolean; },
                                    "WRONGTYPE JSON element is not a bool",
                                    "ERR Path does not exist or not a bool"};

enum class Arithmetic : uint8_t { kAdd, kMultiply, kPower };

// False on overflow, and for a negative exponent.
template <class Result, class X, class Y>
bool calculate_exactly(Arithmetic op, X x, Y y, Result* out) {
  if (op == Arithmetic::kAdd) return !__builtin_add_overflow(x, y, out);
  if (op == Arithmetic::kMultiply) return !__builtin_mul_overflow(x, y, out);
  if (std::cmp_less(y, 0) || std::cmp_greater(y, UINT32_MAX)) return false;
  // The powers of -1, 0 and 1 repeat, and all others overflow before the 65th.
  const auto exponent = static_cast<uint32_t>(y > 65 ? 66 + y % 2 : y);
  *out = 1;
  for (uint32_t i = 0; i < exponent; i++) {
    if (__builtin_mul_overflow(*out, x, out)) return false;
  }
  return true;
}

double calculate_roughly(Arithmetic op, double x, double y) {
  if (op == Arithmetic::kPower) return portable_pow(x, y);
  return op == Arithmetic::kAdd ? x + y : x * y;
}

// Applies one operation to numbers. The methods return an error reply, or nullptr after building the result.
class Calculator {
 public:
  Calculator(Arithmetic op, Value operand) : op_(op), operand_(operand), real_(operand.real()) {}

  // Exact if both numbers and the result are signed 64-bit integers, in both dialects.
  bool exactly(Value v, Builder& out) const {
    int64_t exact = 0;
    if (!are_integers(v) || !calculate_exactly(op_, v.integer(), operand_.integer(), &exact)) return false;
    out.integer(exact);
    return true;
  }
  [[nodiscard]] bool are_integers(Value v) const {
    return v.kind() == Kind::kInteger && operand_.kind() == Kind::kInteger;
  }

  const char* as_valkey(Value v, Builder& out) const {
    const double result = calculate_roughly(op_, v.real(), real_);
    if (!std::isfinite(result)) {
      return op_ == Arithmetic::kAdd ? "OVERFLOW Addition would overflow"
                                     : "OVERFLOW Multiplication would overflow";
    }
    // Formats the result as valkey-json does, so that a replica running valkey-json stores the same text.
    if (op_ != Arithmetic::kAdd && result == std::trunc(result) && result >= -0x1p63 && result < 0x1p63) {
      out.integer(static_cast<int64_t>(result));
    } else {
      char text[kDoubleChars];
      out.number({text, format_double_long(text, result)});
    }
    return nullptr;
  }

  // An integer that overflows is an error. The elements of an array may also be unsigned.
  const char* as_redis(Value v, bool is_element, Builder& out) const {
    constexpr const char* kOverflow = "ERR numeric overflow";
    if (is_element) {
      if (const std::optional<bool> fits = with_unsigned(v, out)) return *fits ? nullptr : kOverflow;
    }
    if (are_integers(v)) return kOverflow;
    const double result = calculate_roughly(op_, v.real(), real_);
    if (!std::isfinite(result)) return is_element ? kOverflow : "ERR result is not a number";
    out.real(result);
    return nullptr;
  }

 private:
  // Whether the result fits 64 bits, signed or not. Empty unless both numbers do.
  std::optional<bool> with_unsigned(Value v, Builder& out) const {
    const auto with_integer = [](Value number, const auto& use) -> std::optional<bool> {
      if (number.kind() == Kind::kInteger) return use(number.integer());
      uint64_t large = 0;
      if (read_large_unsigned(number, &large)) return use(large);
      return std::nullopt;
    };
    return with_integer(v, [&](auto x) {
      return with_integer(operand_, [&](auto y) {
        char text[kInt64Chars];
        if (int64_t small = 0; calculate_exactly(op_, x, y, &small)) {
          out.integer(small);
        } else if (uint64_t large = 0; calculate_exactly(op_, x, y, &large)) {
          out.number({text, format_u64(text, large)});
        } else {
          return false;
        }
        return true;
      });
    });
  }

  const Arithmetic op_;
  const Value operand_;
  const double real_;
};

// `results` has null for the matches that are not numbers.
void reply_numbers(const Call& call, const Query& query, std::span<const Owned> results) {
  Reply& reply = call.reply();
  const bool legacy = query.path().is_legacy();
  if (legacy && !(query.in_redis() && reply.resp != 2)) {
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

bool is_element(const Query& query, const Match& match) {
  std::vector<Step> location;
  query.selection().locate(match, &location);
  Value parent = query.root();
  for (size_t i = 0; i + 1 < location.size(); i++) parent = parent.child(location[i]);
  return parent.is_array();
}

// Fills `results` for the matches that are numbers, and checks the limits.
bool calculate_all(const Call& call, Query& query, const Calculator& calculator, std::span<Owned> results) {
  int64_t growth = 0;
  Builder builder;
  for (size_t i = 0; i < results.size(); i++) {
    const std::optional<size_t> previous = query.previous_occurrence(i);
    const Value v = previous ? results[*previous].value() : query.matches()[i].value;
    if (!v.is_numeric()) continue;
    if (!calculator.exactly(v, builder)) {
      uint64_t large = 0;
      query.portability().differs_in_other_dialect |=
          calculator.are_integers(v) || read_large_unsigned(v, &large);
      const char* const error = query.in_redis()
                                    ? calculator.as_redis(v, is_element(query, query.matches()[i]), builder)
                                    : calculator.as_valkey(v, builder);
      if (error != nullptr) return fail(call, error);
    }
    results[i] = builder.finish();
    growth += static_cast<int64_t>(text_size(results[i].value()) - text_size(v));
  }
  return check_growth(call, query.root(), growth) && query.check_memory([&](size_t i) {
    const Value result = results[i].value();
    return result.is_numeric() ? Addition::element(result).replacing(query.matches()[i].value) : Addition();
  });
}

// JSON.NUMINCRBY key path number; JSON.NUMMULTBY and JSON.NUMPOWBY likewise
void arithmetic_command(const Call& call, Arithmetic op, const char* event) {
  const bool redis = follows_redis(call);
  const Parsed parsed =
      call.arg(3).size > kMaxTextBytes ? Parsed() : parse_text(call.arg(3), 0, {.as_redis = redis});
  const Value operand = parsed.value.value();
  if (!operand.is_numeric())
    return call.reply().error(redis ? "ERR bad input number" : "WRONGTYPE Value is not a number");
  KeyWriter key = write_key(call, 1);
  if (!require_document(call, key.entry())) return;
  Query query(call, root_of(key.view()), call.arg(2));
  if (!query.select(Selection::Purpose::kUpdate) || !query.check_mismatch()) return;
  // In RESP3, Redis treats a legacy path like any other.
  if (!(redis && call.reply().resp != 2) && !query.check_legacy(kToNumbers)) return;
  std::vector<Owned> results(query.matches().size());
  if (!calculate_all(call, query, Calculator(op, operand), results)) return;
  reply_numbers(call, query, results);
  const size_t edits = query.edit(key, kToNumbers, [&](Editor& editor, Location location, size_t i) {
    editor.replace(location, std::move(results[i]));
  });
  query.portability().extends_valkey |= op == Arithmetic::kPower;
  query.declare(key, event, edits);
}

// JSON.STRAPPEND key [path] string
void strappend_command(Call& call) {
  if (!check_max_args(call, 4)) return;
  KeyWriter key = write_key(call, 1);
  if (!require_document(call, key.entry())) return;
  Query query(call, root_of(key.view()), call.argc() > 3 ? call.arg(2) : Slice("."));
  Parsed parsed;
  if (!query.select_to_update(kToStrings) || !value_arg(call, call.argc() > 3 ? 3 : 2, &parsed)) return;
  const Value suffix = parsed.value.value();
  if (suffix.kind() != Kind::kString) {
    return call.reply().error(query.in_redis() ? "WRONGTYPE wrong type of path value - expected string"
                                               : "WRONGTYPE Value is not a string");
  }
  if (!check_growth(call, query.root(),
                    query.count(kToStrings) * static_cast<int64_t>(text_size(suffix) - 2)))
    return;
  const Addition added = Addition::bytes(suffix.text().size);
  if (!query.check_memory(
          [&](size_t i) { return kToStrings.to(query.matches()[i].value) ? added : Addition(); }))
    return;
  const auto reply_length = [&](size_t i) {
    const size_t length = query.matches()[i].value.text().size + query.occurrence(i) * suffix.text().size;
    call.reply().integer(static_cast<int64_t>(length));
  };
  query.reply(kToStrings, reply_length, true);
  const size_t edits = query.edit(key, kToStrings, [&](Editor& editor, Location location, size_t) {
    editor.append_string(location, suffix);
  });
  query.portability().extends_valkey |= call.argc() > 4;
  query.declare(key, "json.strappend", edits);
}

// JSON.TOGGLE key [path]
void toggle_command(Call& call) {
  if (!check_max_args(call, 3)) return;
  if (call.argc() == 2 && follows_redis(call)) return static_cast<void>(wrong_arity(call));
  KeyWriter key = write_key(call, 1);
  if (!require_document(call, key.entry())) return;
  Query query(call, root_of(key.view()), path_arg(call, 2));
  if (!query.select(Selection::Purpose::kUpdate) || !query.check_legacy(kToBooleans)) return;
  int64_t growth = 0;
  const auto result = [&](size_t i) {
    return query.matches()[i].value.boolean() == (query.occurrence(i) % 2 == 0);
  };
  for (size_t i = 0; i < query.matches().size(); i++) {
    if (kToBooleans.to(query.matches()[i].value)) growth += result(i) ? -1 : 1;
  }
  if (!check_growth(call, query.root(), growth)) return;
  const auto reply_result = [&](size_t i) {
    const bool now = result(i);
    query.path().is_legacy() ? call.reply().bulk(now ? "true" : "false") : call.reply().integer(now ? 1 : 0);
  };
  query.reply(kToBooleans, reply_result, query.in_redis());
  const size_t edits = query.edit(key, kToBooleans, [](Editor& editor, Location location, size_t) {
    const uint8_t packed = editor.at(location).boolean() ? kTagFalse : kTagTrue;
    editor.replace(location, Owned(Value(&packed)));
  });
  query.portability().differs_in_other_dialect |= call.argc() == 2;
  query.portability().extends_valkey |= call.argc() > 3;
  query.declare(key, "json.toggle", edits);
}

}  // namespace

void register_scalar_commands(HandlerMap& map) {
  map["json.numincrby"] = [](Call& call) { arithmetic_command(call, Arithmetic::kAdd, "json.numincrby"); };
  map["json.nummultby"] = [](Call& call) {
    arithmetic_command(call, Arithmetic::kMultiply, "json.nummultby");
  };
  map["json.numpowby"] = [](Call& call) { arithmetic_command(call, Arithmetic::kPower, "json.numpowby"); };
  map["json.strappend"] = strappend_command;
  map["json.toggle"] = toggle_command;
}

}  // namespace kvasir::json
