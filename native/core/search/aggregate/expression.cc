#include "search/aggregate/expression.h"

#include <algorithm>
#include <cmath>
#include <compare>

#include "base/math/portable_math.h"
#include "search/aggregate/functions.h"
#include "search/index/text.h"
#include "search/work.h"

namespace kvasir::search {

class ExpressionParser {
 public:
  ExpressionParser(Slice text, const Expression::Resolver& resolve) : text_(text.view()), resolve_(resolve) {
    if (text.size > kMaxQueryBytes)
      fail("An expression is limited to " + std::to_string(kMaxQueryBytes) + " bytes");
  }

  Expression parse() {
    Expression whole = binary(0);
    if (peek() != '\0' || at_ < text_.size()) fail_syntax();
    return whole;
  }

 private:
  using Op = Expression::Op;
  struct Operator {
    std::string_view sign;
    Op op;
    int precedence;
  };
  // A sign comes before those that it starts with.
  static constexpr Operator kOperators[] = {
      {"||", Op::kOr, 0},       {"&&", Op::kAnd, 1},         {"==", Op::kEqual, 2},
      {"!=", Op::kUnequal, 2},  {"<=", Op::kLessOrEqual, 3}, {">=", Op::kGreaterOrEqual, 3},
      {"<", Op::kLess, 3},      {">", Op::kGreater, 3},      {"+", Op::kAdd, 4},
      {"-", Op::kSubtract, 4},  {"*", Op::kMultiply, 5},     {"/", Op::kDivide, 5},
      {"%", Op::kRemainder, 5}, {"^", Op::kPower, 6}};

  [[noreturn]] void fail_syntax() const {
    fail("Syntax error at offset " + std::to_string(at_) + " near '" + excerpt(text_.substr(at_)) + "'");
  }
  // Skips blanks. NUL at the end.
  char peek() {
    while (at_ < text_.size() && is_blank(text_[at_])) at_++;
    return at_ < text_.size() ? text_[at_] : '\0';
  }
  bool accept(char sign) {
    if (peek() != sign) return false;
    at_++;
    return true;
  }
  static Expression make(Op op, Expression first) {
    Expression e(op);
    e.operands_.push_back(std::move(first));
    return e;
  }

  Expression binary(int least_precedence) {
    Expression left = operand();
    for (;;) {
      peek();
      const auto* const next = std::ranges::find_if(
          kOperators, [&](const Operator& o) { return text_.substr(at_).starts_with(o.sign); });
      if (next == std::end(kOperators) || next->precedence < least_precedence) return left;
      at_ += next->sign.size();
      left = make(next->op, std::move(left));
      left.operands_.push_back(binary(next->precedence + (next->op == Op::kPower ? 0 : 1)));
    }
  }

  // A subtraction from 0 would round it.
  static bool is_long_integer(std::string_view text) {
    constexpr size_t kDigits = 16;
    return text.size() >= kDigits && std::ranges::all_of(text.substr(0, kDigits), is_digit);
  }

  Expression operand() {
    if (++terms_ > kMaxExpressionTerms)
      fail("An expression is limited to " + std::to_string(kMaxExpressionTerms) + " terms");
    if (accept('(')) {
      Expression inner = binary(0);
      if (!accept(')')) fail_syntax();
      return inner;
    }
    if (accept('!')) return make(Op::kNot, operand());
    if (accept('+')) return operand();
    if (peek() == '-' && is_long_integer(text_.substr(at_ + 1))) return number();
    if (accept('-')) {
      Expression negated = make(Op::kSubtract, Expression(Op::kNumber));
      negated.operands_.push_back(operand());
      return negated;
    }
    if (accept('@')) {
      Expression column(Op::kColumn);
      column.column_ = resolve_(word());
      return column;
    }
    if (peek() == '"' || peek() == '\'') return string();
    if (is_digit(peek()) || peek() == '.') return number();
    return named(word());
  }

  std::string word() {
    std::string name;
    while (at_ < text_.size()) {
      const bool escaped = text_[at_] == '\\' && at_ + 1 < text_.size();
      if (!escaped && !is_word_byte(text_[at_])) break;
      at_ += escaped ? 2 : 1;
      name.push_back(text_[at_ - 1]);
    }
    if (name.empty()) fail_syntax();
    return name;
  }
  Expression string() {
    Expression literal(Op::kText);
    for (const char quote = text_[at_++]; at_ < text_.size(); literal.text_.push_back(text_[at_++])) {
      if (text_[at_] == quote && accept(quote)) return literal;
      if (text_[at_] == '\\' && at_ + 1 < text_.size() && !is_word_byte(text_[at_ + 1])) at_++;
    }
    fail_syntax();
  }
  static bool parse_literal(Slice text, Value* out) {
    *out = Value::parse_number(text);
    if (out->is_number() && out->remainder() == 0) *out = Value::computed(out->number());
    return out->is_number();
  }

  Expression number() {
    size_t end = at_ + 1;
    while (end < text_.size() &&
           (is_word_byte(text_[end]) || text_[end] == '.' ||
            (ascii_lower(text_[end - 1]) == 'e' && (text_[end] == '-' || text_[end] == '+')))) {
      end++;
    }
    Expression literal(Op::kNumber);
    if (!parse_literal(text_.substr(at_, end - at_), &literal.number_)) fail_syntax();
    at_ = end;
    return literal;
  }
  Expression named(const std::string& name) {
    if (equals_nocase(name, "null")) return Expression(Op::kNull);
    if (Expression infinity(Op::kNumber); parse_literal(name, &infinity.number_)) return infinity;
    if (!accept('(')) fail("Unknown symbol '" + excerpt(name) + "'");
    const bool is_case = equals_nocase(name, "case");
    Expression call(is_case ? Op::kCase : Op::kCall);
    call.function_ = find_function(name);
    if (!is_case && call.function_ == nullptr) fail("Unknown function name '" + excerpt(name) + "'");
    do {
      call.operands_.push_back(binary(0));
    } while (accept(','));
    if (!accept(')')) fail_syntax();
    const size_t count = call.operands_.size();
    if (is_case ? count != 3
                : count < call.function_->least_arguments || count > call.function_->most_arguments)
      fail("Wrong number of arguments for function '" + name + "'");
    return call;
  }

  const std::string_view text_;
  const Expression::Resolver& resolve_;
  size_t at_ = 0, terms_ = 0;
};

Expression Expression::parse(Slice text, const Resolver& resolve) {
  return ExpressionParser(text, resolve).parse();
}

size_t Expression::terms() const {
  size_t n = 1;
  for (const Expression& operand : operands_) n += operand.terms();
  return n;
}

Value Expression::evaluate(std::span<const Value> row, Arena& arena) const {
  const auto operand = [&](size_t i) { return operands_[i].evaluate(row, arena); };
  switch (op_) {
    case Op::kNumber:
      return number_;
    case Op::kText:
      return Value::text(text_);
    case Op::kNull:
      return Value::null();
    case Op::kColumn:
      return row[column_].exists() ? row[column_] : Value::null();
    case Op::kCase:
      return operand(operand(0).is_true() ? 1 : 2);
    case Op::kNot:
      return Value::boolean(!operand(0).is_true());
    case Op::kOr:
      return Value::boolean(operand(0).is_true() || operand(1).is_true());
    case Op::kAnd:
      return Value::boolean(operand(0).is_true() && operand(1).is_true());
    case Op::kCall: {
      const std::span<Value> args(arena.make<Value>(operands_.size()), operands_.size());
      for (size_t i = 0; i < args.size(); i++) args[i] = operand(i);
      Work::require_room(arena.bytes());
      const bool callable = function_->takes_null || std::ranges::all_of(args, &Value::exists);
      return callable ? function_->call(args, arena) : Value::null();
    }
    default:
      const Value a = operand(0), b = operand(1);
      return op_ < Op::kAdd ? compare_operands(a, b) : calculate(a, b);
  }
}

// A number is compared with a text that reads as a number. Null equals only null.
Value Expression::compare_operands(const Value& a, const Value& b) const {
  std::partial_ordering order = std::partial_ordering::unordered;
  if (a.is_number() || b.is_number()) {
    const auto as_number = [](const Value& v) { return v.is_text() ? Value::parse_number(v.bytes()) : v; };
    const Value x = as_number(a), y = as_number(b);
    if (x.is_number() && y.is_number())
      order = std::pair(x.number(), x.remainder()) <=> std::pair(y.number(), y.remainder());
  } else if (a.kind() == b.kind()) {
    order = compare_for_sort(a, b, false) <=> 0;
  }
  switch (op_) {
    case Op::kEqual:
      return Value::boolean(std::is_eq(order));
    case Op::kUnequal:
      return Value::boolean(!std::is_eq(order));
    case Op::kLess:
      return Value::boolean(std::is_lt(order));
    case Op::kLessOrEqual:
      return Value::boolean(std::is_lteq(order));
    case Op::kGreater:
      return Value::boolean(std::is_gt(order));
    default:
      return Value::boolean(std::is_gteq(order));
  }
}

Value Expression::calculate(const Value& a, const Value& b) const {
  if (!a.exists() || !b.exists()) return Value::null();
  const double x = require_number(a), y = require_number(b);
  switch (op_) {
    case Op::kAdd:
      return Value::computed(x + y);
    case Op::kSubtract:
      return Value::computed(x - y);
    case Op::kMultiply:
      return Value::computed(x * y);
    case Op::kDivide:
      return Value::computed(x / y);
    // Uses long double, because fmodl, unlike fmod, has the same symbol version in every glibc.
    case Op::kRemainder:
      return Value::computed(static_cast<double>(fmodl(x, y)));
    default:
      return Value::computed(portable_pow(x, y));
  }
}

}  // namespace kvasir::search
