#include "types/vector/attribute_filter.h"

#include <algorithm>
#include <cmath>
#include <cstring>
#include <span>
#include <string_view>

#include "base/math/numbers.h"
#include "base/math/portable_math.h"
#include "types/json/parser.h"

namespace kvasir::vec {

// Precedence climbing. Each method returns false at an error, and leaves rest_ there.
class AttributeFilter::Parser {
 public:
  Parser(Slice text, std::vector<Step>* steps) : rest_(text.view()), steps_(*steps) {}

  bool parse() { return expression(0, 0) && skip_spaces().empty(); }
  [[nodiscard]] size_t unread() const { return rest_.size(); }

 private:
  struct Infix {
    std::string_view token;
    Op op;
    unsigned precedence;
  };
  // A token comes before those that are its prefixes.
  static constexpr Infix kInfixes[] = {
      {"or", Op::kOr, 0},          {"||", Op::kOr, 0},       {"and", Op::kAnd, 1},
      {"&&", Op::kAnd, 1},         {"==", Op::kEqual, 2},    {"!=", Op::kNotEqual, 2},
      {"<=", Op::kLessOrEqual, 2}, {"<", Op::kLess, 2},      {">=", Op::kGreaterOrEqual, 2},
      {">", Op::kGreater, 2},      {"in", Op::kIn, 2},       {"+", Op::kAdd, 3},
      {"-", Op::kSubtract, 3},     {"**", Op::kPower, 5},    {"*", Op::kMultiply, 4},
      {"/", Op::kDivide, 4},       {"%", Op::kRemainder, 4},
  };

  static bool is_digit(char c) { return c >= '0' && c <= '9'; }
  static bool is_letter(char c) { return ascii_lower(c) >= 'a' && ascii_lower(c) <= 'z'; }

  std::string_view skip_spaces() {
    rest_.remove_prefix(std::min(rest_.find_first_not_of(" \t\n\v\f\r"), rest_.size()));
    return rest_;
  }
  bool next_is(std::string_view token) {
    if (!skip_spaces().starts_with(token)) return false;
    return !is_letter(token[0]) || rest_.size() == token.size() || !is_letter(rest_[token.size()]);
  }
  bool take(std::string_view token) {
    if (!next_is(token)) return false;
    rest_.remove_prefix(token.size());
    return true;
  }
  bool emit(Step step) {
    steps_.push_back(std::move(step));
    return true;
  }

  bool expression(unsigned least_precedence, unsigned depth) {
    if (!operand(depth)) return false;
    for (;;) {
      const Infix* const infix =
          std::ranges::find_if(kInfixes, [&](const Infix& i) { return next_is(i.token); });
      if (infix == std::end(kInfixes) || infix->precedence < least_precedence) return true;
      take(infix->token);
      // Only ** groups from the right.
      if (!expression(infix->precedence + (infix->op == Op::kPower ? 0 : 1), depth + 1)) return false;
      emit({infix->op});
    }
  }

  bool operand(unsigned depth) {
    if (depth > kMaxDepth) return false;
    if (take("(")) return expression(0, depth + 1) && take(")");
    if (take("not") || take("!")) return operand(depth + 1) && emit({Op::kNot});
    if (take("-")) return operand(depth + 1) && emit({Op::kNegate});
    if (take("[")) return list();
    return take(".") ? field() : literal();
  }

  bool field() {
    const auto in_name = [](char c) {
      return is_letter(c) || is_digit(c) || c == '_' || c == '-' || (c & 0x80) != 0;
    };
    const std::string name(rest_.begin(), std::ranges::find_if_not(rest_, in_name));
    rest_.remove_prefix(name.size());
    return !name.empty() && emit({.op = Op::kField, .text = name});
  }

  bool list() {
    const size_t at = steps_.size();
    emit({Op::kList});
    while (!take("]")) {
      if (!literal() || (!take(",") && !next_is("]"))) return false;
      steps_[at].items++;
    }
    return true;
  }

  bool literal() {
    if (take("null")) return emit({Op::kNull});
    if (take("true")) return emit({Op::kNumber, 1});
    if (take("false")) return emit({Op::kNumber, 0});
    return next_is("\"") || next_is("'") ? string() : number();
  }

  bool number() {
    size_t size = 0;
    for (; size < rest_.size(); size++) {
      const char c = ascii_lower(rest_[size]);
      const bool sign = (c == '-' || c == '+') && (size == 0 || ascii_lower(rest_[size - 1]) == 'e');
      if (!is_digit(c) && c != '.' && c != 'e' && !sign) break;
    }
    double value = 0;
    if (size == 0 || rest_[0] == '+' || !parse_double(rest_.substr(0, size), &value)) return false;
    rest_.remove_prefix(size);
    return emit({Op::kNumber, value});
  }

  // Has the escapes of JSON. A backslash before any other character stands for that character.
  bool string() {
    std::string text;
    const char *at = rest_.data() + 1, *const end = rest_.data() + rest_.size();
    while (at != end && *at != rest_[0]) {
      if (*at == '\\') {
        const char* const backslash = at;
        if (json::decode_escape(&at, end, &text)) continue;
        at = backslash + 1;
        if (at == end) return false;
      }
      text += *at++;
    }
    if (at == end) return false;
    rest_ = {at + 1, end};
    return emit({.op = Op::kString, .text = std::move(text)});
  }

  std::string_view rest_;
  std::vector<Step>& steps_;
};

class AttributeFilter::Evaluation {
 public:
  explicit Evaluation(Slice attributes) : attributes_(attributes) {}

  bool run(std::span<const Step> steps) {
    // An operand waits on the stack only while the parser was one level deeper.
    Operand* top = stack_;
    for (size_t i = 0; i < steps.size(); i++) {
      const Step& step = steps[i];
      if (step.op == Op::kField) {
        const std::optional<Operand> value = field(step.text);
        if (!value) return false;
        *top++ = *value;
      } else if (step.op < Op::kNot) {
        *top++ = constant(step);
        i += step.items;
      } else if (step.op <= Op::kNegate) {
        top[-1] = from_number(step.op == Op::kNot ? (is_true(top[-1]) ? 0 : 1) : -to_number(top[-1]));
      } else {
        top--;
        top[-1] = from_number(apply(step.op, top[-1], *top));
      }
    }
    return is_true(stack_[0]);
  }

 private:
  // Has no initializers, so that the stack costs nothing to create.
  struct Operand {
    enum class Kind : uint8_t { kNull, kNumber, kString, kList, kArray } kind;
    double number;
    const void* data;  // the string's bytes, the list's Step, or the array's JSON value
    size_t size;

    [[nodiscard]] std::string_view text() const { return {static_cast<const char*>(data), size}; }
  };
  using Kind = Operand::Kind;

  static Operand from_number(double value) { return {Kind::kNumber, value, nullptr, 0}; }
  static Operand from_text(Slice text) { return {Kind::kString, 0, text.data, text.size}; }
  static Operand constant(const Step& step) {
    if (step.op == Op::kNumber) return from_number(step.number);
    if (step.op == Op::kString) return from_text(step.text);
    return {step.op == Op::kList ? Kind::kList : Kind::kNull, 0, &step, 0};
  }
  static std::optional<Operand> from_json(json::Value value) {
    if (!value || value.is_object()) return std::nullopt;
    if (value.is_numeric()) return from_number(value.real());
    if (value.kind() == json::Kind::kBoolean) return from_number(value.boolean() ? 1 : 0);
    if (value.kind() == json::Kind::kString) return from_text(value.text());
    return Operand{value.is_array() ? Kind::kArray : Kind::kNull, 0, value.address(), 0};
  }

  std::optional<Operand> field(Slice name) {
    if (!parsed_) {
      if (attributes_.size > json::kMaxTextBytes) return std::nullopt;
      parsed_ = json::parse_text(attributes_, kMaxDepth);
    }
    const json::Value root = parsed_->value.value();
    if (parsed_->status != json::Parsed::Status::kOk || !root.is_object()) return std::nullopt;
    return from_json(root.find(name).value);
  }

  // Anything but a number or the text of one counts as 0.
  static double to_number(const Operand& x) {
    if (x.kind != Kind::kString) return x.number;
    double value = 0;
    return parse_double(x.text(), &value) ? value : 0;
  }
  static bool is_true(const Operand& x) {
    return x.kind == Kind::kNumber   ? x.number != 0
           : x.kind == Kind::kString ? x.size > 0
                                     : x.kind != Kind::kNull;
  }
  static bool equal(const Operand& a, const Operand& b) {
    if (a.kind == Kind::kString && b.kind == Kind::kString) return a.text() == b.text();
    if (a.kind == Kind::kNull || b.kind == Kind::kNull) return a.kind == b.kind;
    return to_number(a) == to_number(b);
  }
  static bool contains(const Operand& whole, const Operand& part) {
    if (whole.kind == Kind::kList) {
      const auto* const list = static_cast<const Step*>(whole.data);
      return std::any_of(list + 1, list + 1 + list->items,
                         [&](const Step& item) { return equal(constant(item), part); });
    }
    if (whole.kind == Kind::kArray) {
      for (json::Children child{json::Value(whole.data)}; child.next();) {
        const std::optional<Operand> item = from_json(child.value);
        if (item && equal(*item, part)) return true;
      }
    }
    return whole.kind == Kind::kString && part.kind == Kind::kString &&
           memmem(whole.data, whole.size, part.data, part.size) != nullptr;
  }

  static double apply(Op op, const Operand& a, const Operand& b) {
    switch (op) {
      case Op::kOr:
        return is_true(a) || is_true(b);
      case Op::kAnd:
        return is_true(a) && is_true(b);
      case Op::kEqual:
        return equal(a, b);
      case Op::kNotEqual:
        return !equal(a, b);
      case Op::kIn:
        return contains(b, a);
      case Op::kLess:
        return to_number(a) < to_number(b);
      case Op::kLessOrEqual:
        return to_number(a) <= to_number(b);
      case Op::kGreater:
        return to_number(a) > to_number(b);
      case Op::kGreaterOrEqual:
        return to_number(a) >= to_number(b);
      case Op::kAdd:
        return to_number(a) + to_number(b);
      case Op::kSubtract:
        return to_number(a) - to_number(b);
      case Op::kMultiply:
        return to_number(a) * to_number(b);
      case Op::kDivide:
        return to_number(a) / to_number(b);
      case Op::kRemainder:
        return std::fmod(to_number(a), to_number(b));
      case Op::kPower:
        return portable_pow(to_number(a), to_number(b));
      default:
        fatal("Not an infix operator of a filter");
    }
  }

  const Slice attributes_;
  std::optional<json::Parsed> parsed_;
  Operand stack_[kMaxDepth + 1];
};

AttributeFilter::AttributeFilter(Slice expression) {
  Parser parser(expression, &steps_);
  if (expression.size > kMaxBytes) {
    error_offset_ = kMaxBytes;
  } else if (!parser.parse()) {
    error_offset_ = expression.size - parser.unread();
  }
}

bool AttributeFilter::accepts(Slice attributes) const {
  DCHECK(!error_offset_);
  return !attributes.empty() && Evaluation(attributes).run(steps_);
}

}  // namespace kvasir::vec
