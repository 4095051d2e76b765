#include "types/json/selection.h"

#include <numeric>
#include <optional>
#include <tuple>
#include <unordered_set>

namespace kvasir::json {

namespace {

using Matches = std::vector<Match>;
using Visited = std::unordered_set<const uint8_t*>;
constexpr size_t kSetInsertCost = 4;

bool satisfies(Value a, Filter::Op op, Value b) {
  // Values of different kinds, and containers, satisfy no comparison.
  std::partial_ordering order = std::partial_ordering::unordered;
  if (a.is_numeric() && b.is_numeric()) {
    order = compare_numbers(a, b);
  } else if (a.kind() != b.kind() || a.is_container()) {
    return false;
  } else if (a.kind() == Kind::kNull) {
    return op == Filter::Op::kEqual;
  } else {
    order = a.kind() == Kind::kString ? compare(a.text(), b.text()) <=> 0 : a.tag() <=> b.tag();
  }
  if (std::is_eq(order))
    return op == Filter::Op::kEqual || op == Filter::Op::kLessOrEqual || op == Filter::Op::kGreaterOrEqual;
  if (op == Filter::Op::kNotEqual) return true;
  return std::is_lt(order) ? op == Filter::Op::kLess || op == Filter::Op::kLessOrEqual
                           : op == Filter::Op::kGreater || op == Filter::Op::kGreaterOrEqual;
}

// RFC 9535's comparison. Either value may be missing.
bool satisfies_standard(Value a, Filter::Op op, Value b) {
  using Op = Filter::Op;
  const bool same = a && b ? equal(a, b) : !a && !b;
  if (op == Op::kEqual || op == Op::kNotEqual) return same == (op == Op::kEqual);
  if (same) return op == Op::kLessOrEqual || op == Op::kGreaterOrEqual;
  return a && b && a.kind() != Kind::kBoolean && satisfies(a, op, b);
}

}  // namespace

// Applies one segment at a time to all current matches. After a recursive descent (..) it removes duplicate
// matches, so the work of several descents adds up instead of multiplying. Redis's syntax keeps them.
class Selection::Evaluator {
 public:
  // Without a trail, the matches have no locations. `expressions` is needed for Redis's filters.
  Evaluator(Value root, Syntax syntax, Budget& budget, std::vector<Link>* trail,
            ExpressionEvaluator* expressions = nullptr)
      : root_(root), syntax_(syntax), budget_(budget), trail_(trail), expressions_(expressions) {}

  // `creates`: an object that lacks the member named by the last segment matches too, with Match::is_parent
  // set.
  Miss run(Value start, std::span<const Segment> segments, bool creates, Matches* out) {
    Match at{start};
    for (; !segments.empty() && segments[0].is_definite(); segments = segments.subspan(1)) {
      const Child child = lookup(at.value, segments[0]);
      if (!child.value) {
        const Miss miss = miss_reason(at.value, segments[0]);
        if (!creates || segments.size() > 1 || miss != Miss::kNoMember) return miss;
        at.is_parent = true;
        break;
      }
      at = enter(at, child);
    }
    if (at.is_parent || segments.empty()) {
      out->push_back(at);
      return Miss::kNone;
    }
    if (const Miss miss = miss_reason(at.value, segments[0]); miss != Miss::kNone) return miss;
    out->push_back(at);
    branch(segments, creates, out);
    return Miss::kNone;
  }

  void remove_duplicates(Matches* matches) {
    if (matches->size() < 2 || !budget_.spend(kSetInsertCost * matches->size())) return;
    Visited seen(matches->size());
    std::erase_if(*matches, [&](const Match& match) { return !seen.insert(match.value.address()).second; });
  }

 private:
  using Op = Segment::Op;

  void branch(std::span<const Segment> segments, bool creates, Matches* matches) {
    bool descended = false, overlapping = false;
    Matches next;
    for (const Segment& segment : segments) {
      Visited visited;
      for (const Match& match : *matches) {
        if (!budget_.spend(1)) return;
        const size_t before = next.size();
        segment.op == Op::kDescend ? descend(match, overlapping ? &visited : nullptr, &next)
                                   : expand(match, segment, &next);
        if (creates && &segment == &segments.back() && next.size() == before && match.value.is_object())
          add({match.value, match.trail, true}, &next);
      }
      descended = descended || (segment.op == Op::kDescend && !is_redis(syntax_));
      overlapping = overlapping || descended || (segment.op == Op::kUnion && !is_redis(syntax_));
      if (descended &&
          (segment.op == Op::kUnion || segment.op == Op::kFilter || segment.op == Op::kObjectWildcard))
        remove_duplicates(&next);
      matches->swap(next);
      next.clear();
      if (matches->empty()) return;
    }
  }

  // Why the segment matches nothing in v, or kNone if it may match. For a definite segment (one name or
  // index), the caller must have looked it up and found nothing.
  static Miss miss_reason(Value v, const Segment& segment) {
    switch (segment.op == Op::kUnion ? segment.choices[0].op : segment.op) {
      case Op::kName:
        return !v.is_object() ? Miss::kNotObject : segment.is_definite() ? Miss::kNoMember : Miss::kNone;
      case Op::kIndex:
      case Op::kSlice:
        return !v.is_array() ? Miss::kNotArray : segment.is_definite() ? Miss::kOutOfBounds : Miss::kNone;
      case Op::kWildcard:
        return v.is_container() ? Miss::kNone : Miss::kNotContainer;
      default:
        return Miss::kNone;
    }
  }

  Child lookup(Value v, const Segment& segment) {
    budget_.spend(1);
    if (segment.op == Op::kName ? !v.is_object() : !v.is_array()) return {};
    budget_.spend(v.is_big() ? 4 + segment.name.size / 32 : v.count() / 4);
    if (segment.op == Op::kName) return v.find(segment.name);
    Step index = static_cast<Step>(segment.index) + (segment.index < 0 ? v.count() : 0);
    // Redis takes an index before the first element for the first element.
    if (segment.index < 0 && index >= v.count() && is_redis(syntax_)) index = 0;
    return index < v.count() ? Child{v.child(index), {}, index} : Child{};
  }

  Match enter(const Match& parent, const Child& child) {
    if (trail_ == nullptr) return {child.value};
    const size_t depth = (*trail_)[parent.trail].depth + size_t{1};
    trail_->push_back({child.step, parent.trail & ((size_t{1} << 48) - 1), depth & 0xffff});
    budget_.may_hold(trail_->size());
    return {child.value, trail_->size() - 1};
  }

  bool add(const Match& match, Matches* out) {
    out->push_back(match);
    return budget_.spend(1) && budget_.may_hold(out->size());
  }

  void expand(const Match& from, const Segment& segment, Matches* out) {
    const Value v = from.value;
    switch (segment.op) {
      case Op::kName:
      case Op::kIndex:
        if (const Child child = lookup(v, segment); child.value) add(enter(from, child), out);
        return;
      case Op::kUnion:
        for (const Segment& choice : segment.choices) {
          if (budget_.exhausted()) break;
          expand(from, choice, out);
        }
        return;
      case Op::kSlice:
        if (v.is_array()) slice(from, segment, out);
        return;
      case Op::kWildcard:
      case Op::kObjectWildcard:
        if (segment.op == Op::kObjectWildcard && v.is_array()) {
          add(from, out);
        } else if (v.is_container()) {
          for (Children c(v); c.next() && add(enter(from, c), out);) continue;
        }
        return;
      case Op::kFilter:
        return filter(from, *segment.filter, out);
      case Op::kStandardFilter:
      case Op::kExpression:
        if (v.is_container()) filter_children(from, segment, out);
        return;
      case Op::kDescend:
        return;
    }
  }

  void filter_children(const Match& from, const Segment& segment, Matches* out) {
    for (Children c(from.value); !budget_.exhausted() && c.next();) {
      if (segment.op == Op::kExpression ? expressions_->test(*segment.expression, root_, c.value)
                                        : test_standard(c.value, *segment.filter))
        add(enter(from, c), out);
    }
  }

  void slice(const Match& from, const Segment& segment, Matches* out) {
    const auto size = static_cast<int64_t>(from.value.count());
    const int64_t shift = segment.stride < 0 && syntax_ == Syntax::kValkey ? -1 : 0;
    const auto clamp = [&](int64_t i) { return std::clamp(i < 0 ? i + size : i, shift, size + shift); };
    const int64_t end = clamp(segment.end);
    Segment element{Op::kIndex};
    element.index = clamp(segment.index);
    for (; (segment.stride > 0 ? element.index < end : element.index > end) && !budget_.exhausted();
         element.index += segment.stride)
      expand(from, element, out);
  }

  // Adds a container and all containers inside it.
  void descend(const Match& from, Visited* visited, Matches* out) {
    if (!from.value.is_container()) return;
    if (visited != nullptr &&
        (!budget_.spend(kSetInsertCost) || !visited->insert(from.value.address()).second))
      return;
    add(from, out);
    for (Children c(from.value); budget_.spend(1) && c.next();) {
      if (c.value.is_container()) descend(enter(from, c), visited, out);
    }
  }

  // Selects among the elements of an array, or tests any other value itself. The selected elements are
  // ordered by the first alternative of an OR that they satisfy.
  void filter(const Match& from, const Filter& condition, Matches* out) {
    if (!from.value.is_array()) {
      if (test(from.value, condition)) add(from, out);
      return;
    }
    std::vector<std::pair<size_t, Match>> selected;
    for (Children c(from.value); !budget_.exhausted() && c.next();) {
      if (const auto offset = test(c.value, condition)) selected.emplace_back(*offset, enter(from, c));
    }
    const auto by_offset = [](const auto& a, const auto& b) { return a.first < b.first; };
    if (!std::ranges::is_sorted(selected, by_offset)) std::ranges::stable_sort(selected, by_offset);
    for (const auto& entry : selected) add(entry.second, out);
  }

  // If v satisfies the condition, returns the offset in the path's text of the first alternative that holds.
  std::optional<size_t> test(Value v, const Filter& condition) {
    if (!budget_.spend(1)) return {};
    if (condition.op == Filter::Op::kOr) {
      for (const Filter& term : condition.terms) {
        if (const auto offset = test(v, term)) return offset;
      }
      return {};
    }
    if (condition.op == Filter::Op::kAnd) {
      const auto offset = test(v, condition.terms[0]);
      const auto holds = [&](const Filter& term) { return test(v, term).has_value(); };
      return offset && std::all_of(condition.terms.begin() + 1, condition.terms.end(), holds) ? offset
                                                                                              : std::nullopt;
    }
    const bool holds = any_value(v, condition.left, [&](Value left) {
      return condition.op == Filter::Op::kExists || any_value(v, condition.right, [&](Value right) {
               const bool scalars = !left.is_container() && !right.is_container();
               return budget_.spend(scalars ? comparison_cost(left, right) : 1) &&
                      satisfies(left, condition.op, right);
             });
    });
    return holds ? std::optional(condition.offset) : std::nullopt;
  }

  bool test_standard(Value v, const Filter& condition) {
    if (!budget_.spend(1)) return false;
    const auto holds = [&](const Filter& term) { return test_standard(v, term); };
    if (condition.op == Filter::Op::kOr) return std::ranges::any_of(condition.terms, holds);
    if (condition.op == Filter::Op::kAnd) return std::ranges::all_of(condition.terms, holds);
    const auto first_value = [&](const Operand& operand) {
      Value first;
      any_value(v, operand, [&](Value found) { return static_cast<bool>(first = found); });
      return first;
    };
    const Value left = first_value(condition.left);
    if (condition.op == Filter::Op::kExists) return static_cast<bool>(left);
    const Value right = first_value(condition.right);
    return budget_.spend(left && right ? comparison_cost(left, right) : 1) &&
           satisfies_standard(left, condition.op, right);
  }

  template <class Predicate>
  bool any_value(Value current, const Operand& operand, const Predicate& predicate) {
    if (operand.origin == Operand::Origin::kLiteral) return predicate(operand.literal.value());
    Value v = operand.origin == Operand::Origin::kRoot ? root_ : current;
    std::span<const Segment> rest = operand.segments;
    for (; v && !rest.empty() && rest[0].is_definite(); rest = rest.subspan(1)) v = lookup(v, rest[0]).value;
    if (!v || rest.empty()) return v && predicate(v);
    if (!budget_.spend(8)) return false;
    Matches matches;
    Evaluator(root_, syntax_, budget_, nullptr).run(v, rest, false, &matches);
    return std::ranges::any_of(matches,
                               [&](const Match& m) { return !budget_.exhausted() && predicate(m.value); });
  }

  const Value root_;
  const Syntax syntax_;
  Budget& budget_;
  std::vector<Link>* const trail_;
  ExpressionEvaluator* const expressions_;
};

Selection::Selection(Value root, const Path& path, Purpose purpose, Budget& budget) {
  CHECK(path.error().empty());
  const std::vector<Segment>& segments = path.segments();
  const bool edits = purpose != Purpose::kRead;
  const bool redis = is_redis(path.syntax());
  if (redis && (path.has_filter() || path.projection() != nullptr))
    expressions_ = std::make_unique<ExpressionEvaluator>(budget);
  if (path.projection() != nullptr) {
    CHECK(!edits);
    for (const Value result : expressions_->project(*path.projection(), root)) matches_.push_back({result});
    return;
  }
  if (edits) {
    trail_.reserve(8);
    trail_.push_back({0, 0, 0});
  }
  const bool creates = purpose == Purpose::kSet && !path.is_root() &&
                       segments.back().op == Segment::Op::kName &&
                       (redis ? path.is_definite() : !path.is_recursive());
  Evaluator evaluator(root, path.syntax(), budget, edits ? &trail_ : nullptr, expressions_.get());
  miss_ = evaluator.run(root, segments, creates, &matches_);
  if (!edits) return;
  if (!redis && std::ranges::count(segments, Segment::Op::kUnion, &Segment::op) > 0)
    evaluator.remove_duplicates(&matches_);
  // Charges the budget for the edits too: each one descends from the root.
  for (const Match& match : matches_) budget.spend(depth(match) / 2);
}

std::vector<Value> Selection::select_operand(Value start, std::span<const Segment> segments,
                                             ExpressionEvaluator& expressions) {
  Matches matches;
  if (expressions.budget().spend(2))
    Evaluator(start, Syntax::kRedis, expressions.budget(), nullptr, &expressions)
        .run(start, segments, false, &matches);
  std::vector<Value> values(matches.size());
  std::ranges::transform(matches, values.begin(), &Match::value);
  return values;
}

void Selection::keep(const std::vector<bool>& kept) {
  size_t count = 0;
  for (size_t i = 0; i < matches_.size(); i++) {
    if (kept[i]) matches_[count++] = matches_[i];
  }
  matches_.resize(count);
}

void Selection::locate(const Match& match, std::vector<Step>* location) const {
  location->resize(depth(match));
  for (const Link* link = &trail_[match.trail]; link->depth > 0; link = &trail_[link->parent])
    (*location)[link->depth - 1] = link->step;
}

// Deeper values first, and later siblings before earlier ones.
std::vector<size_t> Selection::edit_order() const {
  std::vector<size_t> order(matches_.size());
  std::iota(order.rbegin(), order.rend(), size_t{0});
  const auto key = [this](size_t i) {
    const Link& link = trail_[matches_[i].trail];
    return std::tuple<size_t, Step, size_t>(link.depth, link.step, ~i);
  };
  if (!std::ranges::is_sorted(order, std::greater(), key)) std::ranges::sort(order, std::greater(), key);
  return order;
}

}  // namespace kvasir::json
