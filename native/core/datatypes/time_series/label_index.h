// Finds the series of a database by their labels.
#pragma once

#include "keyspace/keyspace.h"
#include "types/time_series/series.h"

namespace kvasir::ts {

struct Matcher {
  Slice label;
  std::vector<std::string_view> values;  // sorted; none: the label is absent
  bool negated = false;

  // Whether the index can list its series.
  [[nodiscard]] bool is_selective() const { return !negated && !values.empty(); }
  [[nodiscard]] bool matches(const Labels& labels) const;
};

// The unexpired series that satisfy all matchers, in order of key. Precondition: one matcher is selective.
std::vector<const Entry*> find_series(const Keyspace& ks, Database& db, std::span<const Matcher> matchers);

}  // namespace kvasir::ts
