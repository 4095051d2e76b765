// Finds the series of a database by their labels.
#pragma once

#include "keyspace/keyspace.h"
#include "types/time_series/series.h"

namespace kvasir::ts {

struct Matcher {
  std::string label;
  std::vector<std::string> values;  // sorted; none: the label is absent
  bool negated = false;

  // Whether the index can list its series.
  [[nodiscard]] bool is_selective() const { return !negated && !values.empty(); }
  [[nodiscard]] bool matches(const Labels& labels) const;
};

// The keys of the most selective matcher, which include those that satisfy all. They are in order, and
// valid until the next write. Precondition: one matcher is selective.
std::vector<std::string_view> find_candidates(Database& db, std::span<const Matcher> matchers);

}  // namespace kvasir::ts
