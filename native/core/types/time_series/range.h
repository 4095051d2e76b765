// Queries over a span of time: filters and buckets.
#pragma once

#include <functional>

#include "types/time_series/accumulator.h"
#include "types/time_series/samples.h"

namespace kvasir::ts {

struct RangeQuery {
  struct Values {
    double min, max;
  };
  // The number of values in a row.
  [[nodiscard]] size_t width() const { return std::max<size_t>(aggregators.size(), 1); }
  [[nodiscard]] bool is_weighted() const { return std::ranges::count(aggregators, Aggregator::kTwa) > 0; }
  [[nodiscard]] bool has_filters() const { return !times.empty() || values; }
  // The times of the samples that the result can depend on.
  [[nodiscard]] Span reach() const { return is_weighted() || reports_empty ? Span{} : span; }

  Span span;
  bool reverse = false;
  bool latest = false;
  std::vector<Time> times;  // sorted; empty: all
  std::optional<Values> values;
  size_t limit = SIZE_MAX;
  std::vector<Aggregator> aggregators;  // empty: the samples themselves
  Buckets buckets;
  Time report_offset = 0;  // from the start of a bucket
  bool reports_empty = false;
};

// Returns false to end the query.
using RowSink = std::function<bool(Time time, std::span<const double> values)>;

// Leaves out the samples before `horizon`.
void run_query(const RangeQuery& query, const Samples& samples, Time horizon, const RowSink& sink);

// An upper bound on the rows that the query reports for empty buckets.
size_t count_empty_buckets(const RangeQuery& query, const Samples& samples, Time horizon);

}  // namespace kvasir::ts
