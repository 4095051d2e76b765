// Evaluates a path on a document.
#pragma once

#include <algorithm>
#include <vector>

#include "types/json/editor.h"
#include "types/json/path.h"

namespace kvasir::json {

// Bounds the time and memory of one command in proportion to its document.
class Budget {
 public:
  Budget() = default;
  static Budget unlimited() { return {SIZE_MAX, SIZE_MAX}; }

  void add_document(Value root) {
    steps_ += 8 * rough_size(root);
    max_values_ = std::max(max_values_, kBaseValues + rough_size(root));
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
  [[nodiscard]] bool exhausted() const { return steps_ == 0; }

 private:
  static constexpr size_t kBaseSteps = size_t{4} << 20, kBaseValues = size_t{1} << 20;

  Budget(size_t steps, size_t max_values) : steps_(steps), max_values_(max_values) {}

  size_t steps_ = kBaseSteps;
  size_t max_values_ = kBaseValues;
};

struct Match {
  Value value;
  size_t trail = 0;
  // Purpose::kSet: `value` is an object that lacks the member that the path ends with.
  bool is_parent = false;
};

// The matches are invalid after an edit, except as arguments of depth() and locate().
class Selection {
 public:
  // Except for kRead, the matches are distinct and have locations.
  enum class Purpose : uint8_t { kRead, kUpdate, kSet };
  // Why a path matched nothing, if it failed before its first segment that can match several values.
  enum class Miss : uint8_t { kNone, kNoMember, kNotObject, kNotArray, kOutOfBounds, kNotContainer };

  // The matches are incomplete if the budget is exhausted when the constructor returns.
  Selection(Value root, const Path& path, Purpose purpose, Budget& budget);

  [[nodiscard]] const std::vector<Match>& matches() const { return matches_; }
  [[nodiscard]] Miss miss() const { return miss_; }

  // The number of containers around the value.
  [[nodiscard]] size_t depth(const Match& match) const { return trail_[match.trail].depth; }
  void locate(const Match& match, std::vector<Step>* location) const;
  // The positions in matches(), in an order in which no edit invalidates a later location.
  [[nodiscard]] std::vector<size_t> edit_order() const;

 private:
  class Evaluator;
  struct Link {
    Step step;
    size_t parent : 48, depth : 16;
  };

  std::vector<Match> matches_;
  std::vector<Link> trail_;  // the first link is the root
  Miss miss_ = Miss::kNone;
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
