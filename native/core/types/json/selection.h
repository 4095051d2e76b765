// Evaluates a path on a document.
#pragma once

#include <algorithm>
#include <vector>

#include "types/json/budget.h"
#include "types/json/editor.h"
#include "types/json/expression.h"
#include "types/json/path.h"

namespace kvasir::json {

struct Match {
  Value value;
  size_t trail = 0;
  // Purpose::kSet: `value` is an object that lacks the member that the path ends with.
  bool is_parent = false;
};

// The matches are invalid after an edit, except as arguments of depth() and locate().
class Selection {
 public:
  // Except for kRead, the matches have locations, and the path must not be a projection. They are also
  // distinct, except in Redis's syntax.
  enum class Purpose : uint8_t { kRead, kUpdate, kSet };
  // Why a path matched nothing, if it failed before its first segment that can match several values.
  enum class Miss : uint8_t { kNone, kNoMember, kNotObject, kNotArray, kOutOfBounds, kNotContainer };

  // The matches are incomplete if the budget is exhausted when the constructor returns.
  Selection(Value root, const Path& path, Purpose purpose, Budget& budget);
  // The matches of a path inside an expression. As in Redis, `start` is also the root for its filters.
  static std::vector<Value> select_operand(Value start, std::span<const Segment> segments,
                                           ExpressionEvaluator& expressions);

  [[nodiscard]] const std::vector<Match>& matches() const { return matches_; }
  [[nodiscard]] Miss miss() const { return miss_; }

  // Keeps the matches whose positions are set.
  void keep(const std::vector<bool>& kept);

  // The number of containers around the value.
  [[nodiscard]] size_t depth(const Match& match) const { return trail_[match.trail].depth; }
  void locate(const Match& match, std::vector<Step>* location) const;
  // The positions in matches(), in an order in which no edit invalidates a later location. The
  // matches of one value keep their order.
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
  std::unique_ptr<ExpressionEvaluator> expressions_;  // owns the results of a projection
};

}  // namespace kvasir::json
