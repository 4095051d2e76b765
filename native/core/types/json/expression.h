// Evaluates the expressions of Redis's paths: filters, and projections such as $.a + 1.
#pragma once

#include <deque>
#include <optional>
#include <span>

#include "types/json/path.h"
#include "types/json/regex.h"

namespace kvasir::json {

// Its results are meaningless once the budget is exhausted.
class ExpressionEvaluator {
 public:
  explicit ExpressionEvaluator(Budget& budget) : budget_(budget) {}

  [[nodiscard]] Budget& budget() const { return budget_; }
  // Whether `current` passes the filter.
  bool test(const Expression& filter, Value root, Value current);
  // The results live as long as the evaluator, the expression and the document.
  std::vector<Value> project(const Expression& projection, Value root);

 private:
  struct Scope {
    Value root, current;
  };

  struct Term {
    enum class Form : uint8_t {
      kNothing,
      kNode,      // `value` is the only match of a path
      kComputed,  // `value` is a literal or a result
      kNodes,     // `values` are the matches of a path, at least two
      kList,      // `values` are the result of keys() or append()
    };

    Form form = Form::kNothing;
    Value value = {};
    std::vector<Value> values = {};

    [[nodiscard]] std::span<const Value> all() const { return value ? std::span(&value, 1) : values; }
    [[nodiscard]] bool is(Kind kind) const { return value && value.kind() == kind; }
    [[nodiscard]] bool is_number() const { return value && value.is_numeric(); }
    // Whether it is an array or has several values.
    [[nodiscard]] bool is_sequence() const { return value ? value.is_array() : form != Form::kNothing; }
  };

  bool holds(const Expression& e, const Scope& scope);
  bool relate(Expression::Op op, const Term& left, const Term& right);
  bool relate_values(Expression::Op op, Value a, Value b, bool both_nodes);
  bool contains(const Term& sequence, Value wanted);
  bool overlaps(const Term& left, const Term& right, bool entirely);
  bool matches(Value text, Value pattern, bool whole);
  template <class Predicate>
  bool any_element(const Term& sequence, const Predicate& predicate);
  std::optional<size_t> length(Value v);

  Term evaluate(const Expression& e, const Scope& scope);
  Term select(const Expression& e, Value start);
  Term calculate(Expression::Op op, const Term& a, const Term& b);
  Term call(Function function, std::span<const Term> args);
  Term call_with_one(Function function, const Term& arg);
  Term round(Function function, const Term& number);
  Term aggregate(Function function, const Term& sequence);
  Term concat(std::span<const Term> strings);
  Term keys(const Term& objects);
  Term append(const Term& sequence, const Term& last);
  static Term element(const Term& sequence, int64_t index);

  // These store a result in computed_.
  Term keep(Owned value);
  Term integer(int64_t v);
  Term real(double v);
  Term array(std::span<const Value> values);

  struct CompiledPattern {
    std::string text;
    bool whole;
    Regex regex;
  };

  Budget& budget_;
  std::deque<Owned> computed_;
  std::deque<CompiledPattern> patterns_;  // the latest ones
};

}  // namespace kvasir::json
