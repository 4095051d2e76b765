// The expressions of APPLY and FILTER in FT.AGGREGATE.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <vector>

#include "search/query/value.h"

namespace kvasir::search {

struct Function;

class Expression {
 public:
  // Gives the column of a property, or fails.
  using Resolver = std::function<size_t(const std::string& name)>;
  static Expression parse(Slice text, const Resolver& resolve);

  // The result may refer to `row`, `arena` and this expression. An operand that does not exist makes it null.
  Value evaluate(std::span<const Value> row, Arena& arena) const;
  // The number of its operands and operators.
  [[nodiscard]] size_t terms() const;

 private:
  friend class ExpressionParser;
  enum class Op : uint8_t {
    kNumber,
    kText,
    kNull,
    kColumn,
    kCall,
    kCase,
    kNot,
    kOr,
    kAnd,
    kEqual,
    kUnequal,
    kLess,
    kLessOrEqual,
    kGreater,
    kGreaterOrEqual,
    kAdd,
    kSubtract,
    kMultiply,
    kDivide,
    kRemainder,
    kPower,
  };

  explicit Expression(Op op) : op_(op) {}
  [[nodiscard]] Value compare_operands(const Value& a, const Value& b) const;
  [[nodiscard]] Value calculate(const Value& a, const Value& b) const;

  Op op_;
  Value number_ = Value::computed(0);
  std::string text_;
  size_t column_ = 0;
  const Function* function_ = nullptr;
  std::vector<Expression> operands_;
};

}  // namespace kvasir::search
