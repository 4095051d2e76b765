// The parser for Redis's paths. It accepts what Redis does and no more, so that a Redis replica can apply
// every write.
#include <algorithm>
#include <span>

#include "types/json/builder.h"
#include "types/json/path.h"

namespace kvasir::json {

namespace {

// Bounds the recursion over an expression, which chains such as 1 + 1 + 1 deepen without any parentheses.
constexpr size_t kMaxExpressionHeight = 256;

bool is_letter(char c) { return ascii_lower(c) >= 'a' && ascii_lower(c) <= 'z'; }
bool is_decimal_digit(char c) { return c >= '0' && c <= '9'; }
bool is_word_character(char c) { return is_letter(c) || is_decimal_digit(c) || c == '_'; }

std::string_view without_leading_spaces(std::string_view text) {
  return text.substr(std::min(text.find_first_not_of(' '), text.size()));
}

std::string_view leading_word(std::string_view text) {
  return {text.begin(), std::ranges::find_if_not(text, is_word_character)};
}

// Whether the text starts with a function's name and a parenthesis.
bool starts_with_call(std::string_view text) {
  return !text.empty() && is_letter(text[0]) &&
         without_leading_spaces(text.substr(leading_word(text).size())).starts_with('(');
}

Function function_named(std::string_view name) {
  static constexpr std::pair<std::string_view, Function> kFunctions[] = {
      {"abs", Function::kAbs},         {"append", Function::kAppend}, {"avg", Function::kAvg},
      {"ceiling", Function::kCeiling}, {"concat", Function::kConcat}, {"count", Function::kCount},
      {"first", Function::kFirst},     {"floor", Function::kFloor},   {"index", Function::kIndex},
      {"keys", Function::kKeys},       {"last", Function::kLast},     {"length", Function::kLength},
      {"match", Function::kMatch},     {"max", Function::kMax},       {"min", Function::kMin},
      {"search", Function::kSearch},   {"stddev", Function::kStddev}, {"sum", Function::kSum},
      {"value", Function::kValue},
  };
  for (const auto& [known, function] : kFunctions) {
    if (known == name) return function;
  }
  return Function::kUnknown;
}

using Spelling = std::pair<std::string_view, Expression::Op>;

constexpr Spelling kSymbolRelations[] = {
    {">=", Expression::Op::kGreaterOrEqual}, {">", Expression::Op::kGreater},
    {"<=", Expression::Op::kLessOrEqual},    {"<", Expression::Op::kLess},
    {"==", Expression::Op::kEqual},          {"!=", Expression::Op::kNotEqual},
    {"=~", Expression::Op::kMatches},
};
constexpr Spelling kWordRelations[] = {
    {"in", Expression::Op::kIn},           {"nin", Expression::Op::kNotIn},
    {"subsetof", Expression::Op::kSubset}, {"anyof", Expression::Op::kAnyOf},
    {"noneof", Expression::Op::kNoneOf},   {"sizeof", Expression::Op::kSize},
    {"size", Expression::Op::kSize},       {"empty", Expression::Op::kEmpty},
};
constexpr Spelling kSums[] = {{"+", Expression::Op::kAdd}, {"-", Expression::Op::kSubtract}};
constexpr Spelling kProducts[] = {
    {"*", Expression::Op::kMultiply}, {"/", Expression::Op::kDivide}, {"%", Expression::Op::kRemainder}};
constexpr Spelling kSigns[] = {{"+", Expression::Op::kPlus}, {"-", Expression::Op::kNegate}};

}  // namespace

// Spaces may precede every token. The methods return false after an error.
class Path::RedisParser {
 public:
  RedisParser(std::string_view text, Path* path) : size_(text.size()), rest_(text), path_(*path) {}

  void run() {
    Expression whole;
    if (!sum(&whole) || !require_value(whole)) return;
    if (!rest().empty()) {
      fail("a segment, an operator");
    } else if (whole.op == Op::kRoot) {
      path_.segments_ = std::move(whole.segments);
    } else {
      path_.projection_ = std::make_unique<Expression>(std::move(whole));
    }
  }

 private:
  using Op = Expression::Op;

  std::string_view rest() { return rest_ = without_leading_spaces(rest_); }
  char peek() { return rest().empty() ? '\0' : rest_[0]; }
  bool take(std::string_view token) {
    if (!rest().starts_with(token)) return false;
    rest_.remove_prefix(token.size());
    return true;
  }
  std::string_view take_bytes(size_t count) {
    return std::exchange(rest_, rest_.substr(count)).substr(0, count);
  }
  bool take_operator(std::span<const Spelling> spellings, Op* op) {
    const auto found = std::ranges::find_if(spellings, [this](const Spelling& s) { return take(s.first); });
    if (found != spellings.end()) *op = found->second;
    return found != spellings.end();
  }
  const Spelling* word_relation() {
    const Spelling* found = std::ranges::find(kWordRelations, leading_word(rest()), &Spelling::first);
    return found == std::end(kWordRelations) ? nullptr : found;
  }
  bool expect(const char* token) { return take(token) || fail(token); }
  // Clients match the wording of this error.
  bool fail(const char* expected) {
    path_.error_ = "ERR Error occurred at position " + std::to_string(size_ - rest_.size()) +
                   ", expected one of the following: " + expected;
    return false;
  }
  bool too_deep() {
    path_.error_ = "LIMIT Filters are nested too deeply";
    return false;
  }
  template <class Read>
  bool nested(const Read& read) {
    const bool valid = (++nesting_ <= kMaxFilterNesting || too_deep()) && read();
    nesting_--;
    return valid;
  }

  // --- Expressions ---

  bool require_value(const Expression& e) { return !e.is_condition() || fail("a value in the parentheses"); }
  bool note_child(Expression* parent, const Expression& child) {
    parent->height = std::max(parent->height, child.height + 1);
    return parent->height <= kMaxExpressionHeight || too_deep();
  }
  bool adopt(Expression* parent, Expression operand) {
    if (!note_child(parent, operand) || (!parent->is_logical() && !require_value(operand))) return false;
    parent->operands.push_back(std::move(operand));
    return true;
  }
  // Makes *e the first operand of a new expression.
  bool wrap(Expression* e, Op op) { return adopt(e, std::exchange(*e, Expression{op})); }
  bool add_operand(Expression* parent, bool (RedisParser::*read)(Expression*)) {
    Expression operand;
    return (this->*read)(&operand) && adopt(parent, std::move(operand));
  }

  bool junction(Expression* out, std::string_view token, Op op, bool (RedisParser::*read)(Expression*)) {
    if (!(this->*read)(out)) return false;
    for (bool first = true; take(token); first = false) {
      if ((first && !wrap(out, op)) || !add_operand(out, read)) return false;
    }
    return true;
  }
  bool disjunction(Expression* out) { return junction(out, "||", Op::kOr, &RedisParser::conjunction); }
  bool conjunction(Expression* out) { return junction(out, "&&", Op::kAnd, &RedisParser::relation); }

  bool relation(Expression* out) {
    if (take("!")) return nested([&] { return relation(out); }) && wrap(out, Op::kNot);
    if (!sum(out)) return false;
    Op op{};
    if (const Spelling* word = word_relation()) {
      take(word->first);
      op = word->second;
    } else if (!take_operator(kSymbolRelations, &op)) {
      return true;
    }
    return wrap(out, op) && add_operand(out, &RedisParser::sum);
  }

  bool chain(Expression* out, std::span<const Spelling> operators, bool (RedisParser::*read)(Expression*)) {
    if (!(this->*read)(out)) return false;
    for (Op op{}; take_operator(operators, &op);) {
      if (!wrap(out, op) || !add_operand(out, read)) return false;
    }
    return true;
  }
  bool sum(Expression* out) { return chain(out, kSums, &RedisParser::product); }
  bool product(Expression* out) { return chain(out, kProducts, &RedisParser::factor); }

  bool factor(Expression* out) {
    Op sign{};
    const bool is_signed = !at_negative_number() && take_operator(kSigns, &sign);
    const bool valid =
        take("(") ? nested([&] { return disjunction(out); }) && expect(")") : term(out) && methods(out);
    return valid && (!is_signed || wrap(out, sign));
  }

  bool methods(Expression* out) {
    if (take("~")) {
      const bool valid = wrap(out, Op::kCall);
      out->function = Function::kKeys;
      return valid;
    }
    while (at_method()) {
      take(".");
      if (!wrap(out, Op::kCall) || !call(out, &RedisParser::sum)) return false;
    }
    return true;
  }
  bool at_method() { return peek() == '.' && starts_with_call(without_leading_spaces(rest_.substr(1))); }

  bool call(Expression* out, bool (RedisParser::*read_argument)(Expression*)) {
    out->op = Op::kCall;
    out->function = function_named(take_bytes(leading_word(rest()).size()));
    take("(");
    if (take(")")) return true;
    do {
      if (!nested([&] { return add_operand(out, read_argument); })) return false;
    } while (take(","));
    return expect(")");
  }

  bool term(Expression* out) {
    if (peek() == '@' || peek() == '$') {
      out->op = take_bytes(1) == "@" ? Op::kCurrent : Op::kRoot;
      return segments(out);
    }
    return starts_with_call(rest()) ? call(out, &RedisParser::term) : literal(&out->literal);
  }

  // --- Literals ---

  // Not inlined, so that its buffer does not enlarge the stack frames of the recursive parser.
  [[gnu::noinline]] bool literal(Owned* out) {
    Builder builder;
    if (!literal_value(builder)) return false;
    *out = builder.finish();
    return true;
  }

  bool literal_value(Builder& out) {
    if (peek() == '[' || peek() == '{') return nested([&] { return literal_container(out); });
    if (at_quote()) return literal_string(out);
    if (const bool yes = take("true"); yes || take("false")) {
      out.boolean(yes);
      return true;
    }
    if (take("null")) {
      out.null();
      return true;
    }
    size_t size = integer_size();
    if (size == 0) return fail("a path, a value, a function");
    if (rest_.size() > size + 1 && rest_[size] == '.' && is_decimal_digit(rest_[size + 1]))
      size = std::min(rest_.find_first_not_of("0123456789", size + 1), rest_.size());
    out.number(take_bytes(size));
    return true;
  }

  bool literal_string(Builder& out) {
    Slice text;
    if (!quoted(&text)) return false;
    out.string(text);
    return true;
  }

  bool literal_container(Builder& out) {
    Builder::Open open = out.open(take_bytes(1) == "{");
    const char* const closer = open.object ? "}" : "]";
    if (!take(closer)) {
      do {
        if (open.object && (!literal_string(out) || !expect(":"))) return false;
        if (!literal_value(out)) return false;
        open.count++;
      } while (take(","));
      if (!expect(closer)) return false;
    }
    out.close(open);
    return true;
  }

  bool at_quote() { return peek() == '"' || peek() == '\''; }

  // As in Redis, only the quote and a backslash can be escaped.
  bool quoted(Slice* out) {
    if (!at_quote()) return fail("a string");
    const char quote = take_bytes(1)[0];
    std::string& text = path_.unescaped_.emplace_front();
    path_.has_leading_space_ |= rest_.starts_with(' ');
    if (path_.syntax_ == Syntax::kPlainRedis) rest();
    for (; !rest_.starts_with(quote); text += take_bytes(1)) {
      if (rest_.empty()) return fail("a closing quote");
      if (rest_[0] != '\\') continue;
      rest_.remove_prefix(1);
      if (!rest_.starts_with(quote) && !rest_.starts_with('\\')) return fail("an escaped quote or backslash");
    }
    rest_.remove_prefix(1);
    *out = text;
    return true;
  }

  bool at_negative_number() { return peek() == '-' && integer_size() > 0; }

  // The length of the integer that follows, or 0.
  size_t integer_size() {
    const size_t sign = peek() == '-' ? 1 : 0;
    if (rest_.size() == sign || !is_decimal_digit(rest_[sign])) return 0;
    return rest_[sign] == '0' ? sign + 1
                              : std::min(rest_.find_first_not_of("0123456789", sign), rest_.size());
  }

  // Its magnitude is capped at 2^53, far beyond the length of any array.
  bool integer(int64_t* out) {
    const std::string_view text = take_bytes(integer_size());
    if (text.empty()) return fail("an index, a string, *, a filter");
    int64_t n = 0;
    for (const char c : text.substr(text[0] == '-' ? 1 : 0))
      n = std::min(n * 10 + (c - '0'), int64_t{1} << 53);
    *out = text[0] == '-' ? -n : n;
    return true;
  }

  // --- Segments ---

  size_t name_size() {
    const std::string_view others = path_.syntax_ == Syntax::kPlainRedis ? "-`+#%$^/:~" : "-`+#%$^/:";
    const std::string_view text = rest();
    const auto in_name = [&](char c) {
      return is_word_character(c) || others.find(c) != std::string_view::npos;
    };
    return static_cast<size_t>(std::ranges::find_if_not(text, in_name) - text.begin());
  }

  bool segments(Expression* out) {
    // The first name or wildcard needs no dot.
    if ((peek() == '*' || (name_size() > 0 && word_relation() == nullptr)) && !segment(out)) return false;
    while (peek() == '[' || (peek() == '.' && !at_method())) {
      if (take("..")) {
        if (++descents_ > kMaxDescents) {
          path_.error_ = "LIMIT The path has too many recursive descents";
          return false;
        }
        out->segments.push_back({Segment::Op::kDescend});
      } else {
        take(".");
      }
      if (!segment(out)) return false;
    }
    return true;
  }

  bool segment(Expression* out) {
    Segment& added = out->segments.emplace_back(Segment{Segment::Op::kWildcard});
    if (take("*")) return true;
    if (!take("[")) {
      added.op = Segment::Op::kName;
      added.name = take_bytes(name_size());
      return !added.name.empty() || fail("a name, *, [");
    }
    if (take("?")) {
      added.op = Segment::Op::kExpression;
      added.expression = std::make_unique<Expression>();
      path_.has_filter_ = true;
      if (!nested([&] { return disjunction(added.expression.get()); }) || !note_child(out, *added.expression))
        return false;
    } else if (!take("*") && !choices(&added)) {
      return false;
    }
    return expect("]");
  }

  bool choices(Segment* out) {
    const bool names = at_quote();
    const auto read = [&](Segment* choice) {
      choice->op = names ? Segment::Op::kName : Segment::Op::kIndex;
      return names ? quoted(&choice->name) : integer(&choice->index);
    };
    if (peek() != ':' && !read(out)) return false;
    if (!names && take(":")) return slice(out);
    if (peek() != ',') return true;
    Segment all{Segment::Op::kUnion};
    all.choices.push_back(std::move(*out));
    while (take(",")) {
      if (!read(&all.choices.emplace_back(Segment{Segment::Op::kName}))) return false;
    }
    *out = std::move(all);
    return true;
  }

  bool slice(Segment* out) {
    out->op = Segment::Op::kSlice;
    if (peek() != ':' && peek() != ']' && !integer(&out->end)) return false;
    if (take(":") && peek() != ']' && !integer(&out->stride)) return false;
    return out->stride > 0 || fail("a positive step");
  }

  const size_t size_;
  std::string_view rest_;
  Path& path_;
  size_t descents_ = 0;
  size_t nesting_ = 0;
};

// $name is a legacy path to the member "$name".
bool Path::is_legacy_in_redis(std::string_view text) {
  if (starts_with_call(text)) return false;
  if (text.starts_with('-') || text.starts_with('+')) text = without_leading_spaces(text.substr(1));
  return !(text == "$" || text.starts_with("$.") || text.starts_with("$[") || text.starts_with("$~") ||
           text.starts_with('('));
}

void Path::parse_as_redis(std::string_view text) {
  legacy_ = is_legacy_in_redis(text);
  if (text == "." || text == "$") return;
  if (legacy_) text = unescaped_.emplace_front(text.starts_with('.') ? "$" : "$.").append(text);
  RedisParser(text, this).run();
}

}  // namespace kvasir::json
