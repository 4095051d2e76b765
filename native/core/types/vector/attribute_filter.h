// The FILTER expressions of VSIM, which test an element's JSON attributes. docs/reference/vector-sets.md has
// the language.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "base/strings/slice.h"

namespace kvasir::vec {

class AttributeFilter {
 public:
  static constexpr size_t kMaxBytes = 65536;
  static constexpr unsigned kMaxDepth = 128;

  explicit AttributeFilter(Slice expression);

  // Where the expression stops being valid, or within the limits.
  [[nodiscard]] std::optional<size_t> error_offset() const { return error_offset_; }
  // Its operands and operators.
  [[nodiscard]] size_t steps() const { return steps_.size(); }
  // False also for empty attributes, and if they lack a field that the expression names. Precondition: the
  // expression is valid.
  [[nodiscard]] bool accepts(Slice attributes) const;

 private:
  class Parser;
  class Evaluation;

  enum class Op : uint8_t {
    // Operands.
    kNull,
    kNumber,
    kString,
    kList,
    kField,
    // Prefix operators.
    kNot,
    kNegate,
    // Infix operators.
    kOr,
    kAnd,
    kEqual,
    kNotEqual,
    kLess,
    kLessOrEqual,
    kGreater,
    kGreaterOrEqual,
    kIn,
    kAdd,
    kSubtract,
    kMultiply,
    kDivide,
    kRemainder,
    kPower,
  };
  struct Step {
    Op op;
    double number = 0;
    std::string text = {};  // of a string or a field's name
    size_t items = 0;       // of a list; they are the next steps
  };

  std::vector<Step> steps_;  // in postfix order
  std::optional<size_t> error_offset_;
};

}  // namespace kvasir::vec
