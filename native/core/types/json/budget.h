// Bounds the time and memory of one command's paths in proportion to its documents.
#pragma once

#include <algorithm>

#include "types/json/value.h"

namespace kvasir::json {

class Budget {
 public:
  Budget() = default;
  static Budget unlimited() { return {SIZE_MAX, SIZE_MAX}; }

  // The matches that a large document allows beyond the base number must fit `memory_bytes`.
  void add_document(Value root, size_t memory_bytes = SIZE_MAX) {
    if (exhausted()) return;
    steps_ += std::min(8 * rough_size(root), SIZE_MAX - steps_);
    max_values_ =
        std::max(max_values_, kBaseValues + std::min(rough_size(root), memory_bytes / kBytesPerValue));
  }

  // A step is about the work of visiting one value. Both return false once the budget is exhausted.
  bool spend(size_t steps) {
    steps_ -= std::min(steps, steps_);
    return !exhausted();
  }
  bool may_hold(size_t values) {
    if (values > max_values_) steps_ = 0;
    return !exhausted();
  }
  // Exhausts the budget because the path cannot be evaluated.
  void refuse(const char* error) {
    steps_ = 0;
    error_ = error;
  }
  [[nodiscard]] bool exhausted() const { return steps_ == 0; }
  // The error reply for an exhausted budget.
  [[nodiscard]] const char* error() const { return error_; }

 private:
  static constexpr size_t kBaseSteps = size_t{4} << 20, kBaseValues = size_t{1} << 20;
  static constexpr size_t kBytesPerValue = 96;  // a match and its location, in vectors that grow

  Budget(size_t steps, size_t max_values) : steps_(steps), max_values_(max_values) {}

  size_t steps_ = kBaseSteps;
  size_t max_values_ = kBaseValues;
  const char* error_ = "LIMIT The path needs too much work for the size of the document";
};

// The budget's steps for comparing two values.
inline size_t comparison_cost(Value a, Value b) {
  if (a.is_container() && b.is_container())
    return std::min(rough_size(a), rough_size(b)) + std::max(rough_size(a), rough_size(b)) / 16;
  if (a.is_container() || b.is_container()) return 1;
  const size_t x = a.packed_size(), y = b.packed_size();
  return 1 + (a.is_numeric() && b.is_numeric() ? (x + y) / 8 : std::min(x, y) / 64);
}

}  // namespace kvasir::json
