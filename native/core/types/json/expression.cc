#include "types/json/expression.h"

#include <cmath>

#include "types/json/builder.h"
#include "types/json/selection.h"
#include "types/json/utf8.h"

namespace kvasir::json {

namespace {

constexpr size_t kKeptPatterns = 8;
constexpr uint8_t kPackedBooleans[] = {kTagFalse, kTagTrue};

// Drops the fraction. Empty if the value is no number or does not fit.
std::optional<int64_t> whole_part(double v) {
  return v >= -0x1p63 && v < 0x1p63 ? std::optional(static_cast<int64_t>(v)) : std::nullopt;
}
std::optional<int64_t> whole_part(Value v) {
  if (!v || !v.is_numeric()) return std::nullopt;
  return v.kind() == Kind::kInteger ? v.integer() : whole_part(v.real());
}

std::partial_ordering order_of_scalars(Value a, Value b) {
  if (a.is_numeric() && b.is_numeric()) return compare_numbers(a, b);
  if (a.kind() != b.kind() || a.is_container()) return std::partial_ordering::unordered;
  return a.kind() == Kind::kString ? compare(a.text(), b.text()) <=> 0 : a.tag() <=> b.tag();
}

}  // namespace

bool ExpressionEvaluator::test(const Expression& filter, Value root, Value current) {
  const size_t kept = computed_.size();
  const bool passes = holds(filter, {root, current});
  computed_.resize(kept);
  return passes;
}

std::vector<Value> ExpressionEvaluator::project(const Expression& projection, Value root) {
  Term result = evaluate(projection, {root, root});
  if (result.form == Term::Form::kNodes) result = array(result.values);
  return {result.all().begin(), result.all().end()};
}

// --- Conditions ---

bool ExpressionEvaluator::holds(const Expression& e, const Scope& scope) {
  using Op = Expression::Op;
  if (!budget_.spend(1)) return false;
  const auto operand_holds = [&](const Expression& operand) { return holds(operand, scope); };
  if (e.op == Op::kNot) return !operand_holds(e.operands[0]);
  if (e.op == Op::kAnd) return std::ranges::all_of(e.operands, operand_holds);
  if (e.op == Op::kOr) return std::ranges::any_of(e.operands, operand_holds);
  if (e.is_condition()) {
    const Term left = evaluate(e.operands[0], scope);
    return relate(e.op, left, evaluate(e.operands[1], scope));
  }
  const Term term = evaluate(e, scope);
  return term.form == Term::Form::kComputed && term.is(Kind::kBoolean) ? term.value.boolean()
                                                                       : !term.all().empty();
}

// A side with several values satisfies a relation if one of them does.
bool ExpressionEvaluator::relate(Expression::Op op, const Term& left, const Term& right) {
  using Op = Expression::Op;
  using Form = Term::Form;
  switch (op) {
    case Op::kNotEqual:
      return !relate(Op::kEqual, left, right);
    case Op::kNotIn:
      return !relate(Op::kIn, left, right);
    case Op::kNoneOf:
      return !relate(Op::kAnyOf, left, right);
    case Op::kIn:
      return left.form != Form::kList &&
             std::ranges::any_of(left.all(), [&](Value v) { return contains(right, v); });
    case Op::kSubset:
    case Op::kAnyOf:
      return overlaps(left, right, op == Op::kSubset);
    default:
      break;
  }
  if (left.form == Form::kList && (op == Op::kSize || op == Op::kEmpty))
    return relate(op, array(left.values), right);
  const auto is_path = [](const Term& t) { return t.form == Form::kNode || t.form == Form::kNodes; };
  for (const Value a : left.all()) {
    for (const Value b : right.all()) {
      if (!budget_.spend(comparison_cost(a, b))) return false;
      if (relate_values(op, a, b, is_path(left) && is_path(right))) return true;
    }
  }
  return false;
}

bool ExpressionEvaluator::relate_values(Expression::Op op, Value a, Value b, bool both_nodes) {
  using Op = Expression::Op;
  switch (op) {
    case Op::kEqual:
      return a.is_container() && !both_nodes ? identical(a, b) : equal(a, b);
    case Op::kLess:
      return std::is_lt(order_of_scalars(a, b));
    case Op::kLessOrEqual:
      return std::is_lteq(order_of_scalars(a, b));
    case Op::kGreater:
      return std::is_gt(order_of_scalars(a, b));
    case Op::kGreaterOrEqual:
      return std::is_gteq(order_of_scalars(a, b));
    case Op::kMatches:
      return matches(a, b, false);
    default:
      break;
  }
  const std::optional<size_t> size = length(a);
  if (!size) return false;
  if (op == Op::kSize) return whole_part(b) == static_cast<int64_t>(*size);
  return b.kind() == Kind::kBoolean && b.boolean() == (*size == 0);
}

template <class Predicate>
bool ExpressionEvaluator::any_element(const Term& sequence, const Predicate& predicate) {
  const auto charged = [&](Value v) { return budget_.spend(1) && predicate(v); };
  if (!sequence.is(Kind::kArray)) return std::ranges::any_of(sequence.values, charged);
  for (Children c(sequence.value); !budget_.exhausted() && c.next();) {
    if (charged(c.value)) return true;
  }
  return false;
}

bool ExpressionEvaluator::contains(const Term& sequence, Value wanted) {
  return any_element(sequence, [&](Value v) {
    return budget_.spend(comparison_cost(v, wanted)) &&
           relate_values(Expression::Op::kEqual, v, wanted, false);
  });
}

bool ExpressionEvaluator::overlaps(const Term& left, const Term& right, bool entirely) {
  if (left.form == Term::Form::kNodes) {
    return std::ranges::any_of(left.values,
                               [&](Value v) { return overlaps({Term::Form::kNode, v}, right, entirely); });
  }
  // Looks for an element that is missing, or for one that is present.
  return left.is_sequence() &&
         any_element(left, [&](Value v) { return contains(right, v) != entirely; }) != entirely;
}

bool ExpressionEvaluator::matches(Value text, Value pattern, bool whole) {
  if (!text || !pattern || text.kind() != Kind::kString || pattern.kind() != Kind::kString) return false;
  budget_.spend(pattern.text().size / 16);
  for (const CompiledPattern& known : patterns_) {
    if (known.whole == whole && Slice(known.text) == pattern.text())
      return known.regex.matches(text.text(), budget_);
  }
  if (patterns_.size() == kKeptPatterns) patterns_.pop_front();
  patterns_.push_back({pattern.text().str(), whole, Regex(pattern.text(), whole, budget_)});
  return patterns_.back().regex.matches(text.text(), budget_);
}

std::optional<size_t> ExpressionEvaluator::length(Value v) {
  if (v.is_container()) return v.count();
  if (v.kind() != Kind::kString || !budget_.spend(v.text().size / 8)) return std::nullopt;
  return count_characters(v.text());
}

// --- Values ---

ExpressionEvaluator::Term ExpressionEvaluator::evaluate(const Expression& e, const Scope& scope) {
  using Op = Expression::Op;
  if (!budget_.spend(1)) return {};
  if (e.op == Op::kLiteral) return {Term::Form::kComputed, e.literal.value()};
  if (e.op == Op::kCurrent || e.op == Op::kRoot)
    return select(e, e.op == Op::kRoot ? scope.root : scope.current);
  std::vector<Term> args;
  args.reserve(e.operands.size());
  size_t held = 0;
  for (const Expression& operand : e.operands) {
    args.push_back(evaluate(operand, scope));
    held += args.back().values.size();
    if (!budget_.may_hold(held)) return {};
  }
  if (e.op == Op::kCall) return call(e.function, args);
  if (e.op == Op::kPlus) return args[0].is_number() ? args[0] : Term();
  if (e.op == Op::kNegate) return calculate(Op::kMultiply, args[0], integer(-1));
  return calculate(e.op, args[0], args[1]);
}

ExpressionEvaluator::Term ExpressionEvaluator::select(const Expression& e, Value start) {
  if (e.segments.empty()) return {Term::Form::kNode, start};
  std::vector<Value> values = Selection::select_operand(start, e.segments, *this);
  if (values.size() > 1) return {Term::Form::kNodes, {}, std::move(values)};
  return values.empty() ? Term() : Term{Term::Form::kNode, values[0]};
}

ExpressionEvaluator::Term ExpressionEvaluator::calculate(Expression::Op op, const Term& a, const Term& b) {
  using Op = Expression::Op;
  if (!a.is_number() || !b.is_number() || !budget_.spend(comparison_cost(a.value, b.value))) return {};
  if (a.is(Kind::kInteger) && b.is(Kind::kInteger) && op != Op::kDivide) {
    const int64_t x = a.value.integer(), y = b.value.integer();
    if (op == Op::kRemainder) return y == 0 || (y == -1 && x == INT64_MIN) ? Term() : integer(x % y);
    int64_t exact = 0;
    const bool overflows = op == Op::kAdd        ? __builtin_add_overflow(x, y, &exact)
                           : op == Op::kSubtract ? __builtin_sub_overflow(x, y, &exact)
                                                 : __builtin_mul_overflow(x, y, &exact);
    if (!overflows) return integer(exact);
  }
  const double x = a.value.real(), y = b.value.real();
  if (op == Op::kAdd || op == Op::kSubtract) return real(op == Op::kAdd ? x + y : x - y);
  if (op == Op::kMultiply) return real(x * y);
  if (y == 0) return {};
  // Uses long double, because fmodl, unlike fmod, has the same symbol version in every glibc.
  return real(op == Op::kDivide ? x / y : static_cast<double>(std::fmod(static_cast<long double>(x), y)));
}

// --- Functions. One that is unknown or has unsuitable arguments gives nothing. ---

ExpressionEvaluator::Term ExpressionEvaluator::call(Function function, std::span<const Term> args) {
  switch (function) {
    case Function::kConcat:
      return concat(args);
    case Function::kAppend:
      return args.size() == 2 ? append(args[0], args[1]) : Term();
    case Function::kIndex: {
      const std::optional<int64_t> index = args.size() == 2 ? whole_part(args[1].value) : std::nullopt;
      return index ? element(args[0], *index) : Term();
    }
    case Function::kMatch:
    case Function::kSearch: {
      const bool found =
          args.size() > 1 && matches(args[0].value, args[1].value, function == Function::kMatch);
      return {Term::Form::kComputed, Value(&kPackedBooleans[found ? 1 : 0])};
    }
    default:
      return args.size() == 1 ? call_with_one(function, args[0]) : Term();
  }
}

ExpressionEvaluator::Term ExpressionEvaluator::call_with_one(Function function, const Term& arg) {
  const bool is_list = arg.form == Term::Form::kList;
  switch (function) {
    case Function::kLength: {
      if (is_list) return integer(std::ssize(arg.values));
      const std::optional<size_t> size = arg.value ? length(arg.value) : std::nullopt;
      return size ? integer(static_cast<int64_t>(*size)) : Term();
    }
    case Function::kCount:
      return integer(std::ssize(arg.all()));
    case Function::kValue:
      if (is_list && arg.values.size() == 1) return element(arg, 0);
      return arg.form == Term::Form::kNode ? arg : Term();
    case Function::kAbs:
    case Function::kCeiling:
    case Function::kFloor:
      return round(function, arg);
    case Function::kSum:
    case Function::kMin:
    case Function::kMax:
    case Function::kAvg:
    case Function::kStddev:
      return aggregate(function, arg);
    case Function::kFirst:
    case Function::kLast:
      return element(arg, function == Function::kFirst ? 0 : -1);
    case Function::kKeys:
      return keys(arg);
    default:
      return {};
  }
}

ExpressionEvaluator::Term ExpressionEvaluator::round(Function function, const Term& number) {
  if (!number.is_number() || !budget_.spend(rough_size(number.value) / 8)) return {};
  if (number.is(Kind::kInteger)) {
    const int64_t n = number.value.integer();
    return function != Function::kAbs ? number : n == INT64_MIN ? Term() : integer(std::abs(n));
  }
  const double v = number.value.real();
  if (function == Function::kAbs) return real(std::abs(v));
  const std::optional<int64_t> n = whole_part(function == Function::kFloor ? std::floor(v) : std::ceil(v));
  return n ? integer(*n) : Term();
}

ExpressionEvaluator::Term ExpressionEvaluator::aggregate(Function function, const Term& sequence) {
  double count = 0, sum = 0, least = HUGE_VAL, most = -HUGE_VAL;
  const bool mixed = any_element(sequence, [&](Value v) {
    if (!v.is_numeric() || !budget_.spend(rough_size(v) / 8)) return true;
    const double x = v.real();
    count++;
    sum += x;
    least = std::min(least, x);
    most = std::max(most, x);
    return false;
  });
  if (mixed || count == 0) return {};
  if (function == Function::kMin || function == Function::kMax)
    return real(function == Function::kMin ? least : most);
  const double mean = sum / count;
  if (function != Function::kStddev) return real(function == Function::kSum ? sum : mean);
  double squares = 0;
  any_element(sequence, [&](Value v) {
    const double deviation = v.real() - mean;
    squares += deviation * deviation;
    return false;
  });
  return real(std::sqrt(squares / count));
}

[[gnu::noinline]] ExpressionEvaluator::Term ExpressionEvaluator::concat(std::span<const Term> strings) {
  std::string joined;
  for (const Term& part : strings) {
    if (!part.is(Kind::kString) || !budget_.spend(2 * part.value.text().size)) return {};
    joined += part.value.text().view();
    if (joined.size() > kMaxTextBytes) return {};
  }
  Builder builder;
  builder.string(joined);
  return strings.empty() ? Term() : keep(builder.finish());
}

ExpressionEvaluator::Term ExpressionEvaluator::keys(const Term& objects) {
  if (objects.form != Term::Form::kNodes && !objects.is(Kind::kObject)) return {};
  Term names{Term::Form::kList};
  for (const Value object : objects.all()) {
    if (!object.is_object()) continue;
    if (!budget_.spend(object.count()) || !budget_.may_hold(names.values.size() + object.count())) return {};
    for (Children c(object); c.next();) names.values.push_back(c.name);
  }
  return names;
}

ExpressionEvaluator::Term ExpressionEvaluator::append(const Term& sequence, const Term& last) {
  const Value added = last.value || !last.is_sequence() ? last.value : array(last.values).value;
  if (!added) return {};
  Term list{Term::Form::kList};
  if (sequence.value && !sequence.is_sequence()) list.values.push_back(sequence.value);
  any_element(sequence, [&](Value v) {
    list.values.push_back(v);
    return !budget_.may_hold(list.values.size());
  });
  list.values.push_back(added);
  return list;
}

ExpressionEvaluator::Term ExpressionEvaluator::element(const Term& sequence, int64_t index) {
  const size_t size = sequence.is(Kind::kArray) ? sequence.value.count() : sequence.values.size();
  const size_t at = static_cast<size_t>(index) + (index < 0 ? size : 0);
  if (at >= size) return {};
  const bool is_node = sequence.form == Term::Form::kNode || sequence.form == Term::Form::kNodes;
  return {is_node ? Term::Form::kNode : Term::Form::kComputed,
          sequence.value ? sequence.value.child(at) : sequence.values[at]};
}

// --- Results. The functions with a Builder are not inlined, to keep its buffer out of recursive frames. ---

ExpressionEvaluator::Term ExpressionEvaluator::keep(Owned value) {
  budget_.spend(4);
  return {Term::Form::kComputed, computed_.emplace_back(std::move(value)).value()};
}

[[gnu::noinline]] ExpressionEvaluator::Term ExpressionEvaluator::integer(int64_t v) {
  Builder builder;
  builder.integer(v);
  return keep(builder.finish());
}

[[gnu::noinline]] ExpressionEvaluator::Term ExpressionEvaluator::real(double v) {
  if (!std::isfinite(v)) return {};
  Builder builder;
  builder.real(v);
  return keep(builder.finish());
}

[[gnu::noinline]] ExpressionEvaluator::Term ExpressionEvaluator::array(std::span<const Value> values) {
  Builder builder;
  Builder::Open open = builder.open(false);
  for (const Value v : values) {
    if (!budget_.spend(4 * rough_size(v))) return {};
    builder.copy(v);
    open.count++;
  }
  builder.close(open);
  return keep(builder.finish());
}

}  // namespace kvasir::json
