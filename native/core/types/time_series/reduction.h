// Folds the results of a query on several series into one row for each time. Its memory follows the number of
// rows, not that of the series.
#pragma once

#include <deque>

#include "types/time_series/range.h"

namespace kvasir::ts {

class Reduction {
 public:
  // Precondition: the reducer is not kTwa.
  Reduction(const RangeQuery& query, Aggregator reducer)
      : reducer_(reducer), sign_(query.reverse ? -1 : 1), limit_(query.limit) {}

  // The values of one time are reduced in the order of these calls.
  void add(Sample sample);
  [[nodiscard]] size_t bytes() const {
    return rows_.size() * sizeof(Row) + pending_.capacity() * sizeof(Sample);
  }
  // Call it after the last add(). Returns the number of rows.
  size_t finish();
  // Removes the first row.
  Sample take();

 private:
  // The part of an Accumulator that one reducer uses.
  struct Row {
    Time time = 0;
    uint64_t count : 63 = 0;
    bool is_mean : 1 = false;
    double first = 0, second = 0;
  };

  [[nodiscard]] bool uses_extremes() const;
  [[nodiscard]] Accumulator state_of(const Row& row) const;
  void add_to(Row& row, std::span<const Sample> samples) const;
  void merge_pending();

  const Aggregator reducer_;
  const Time sign_;  // all times below are multiplied by it, so that they rise
  const size_t limit_;
  std::deque<Row, CountedAllocator<Row>> rows_;
  size_t next_ = 0;  // the row after that of the last sample
  // Samples whose rows would have to be inserted between others. They are merged in batches.
  Vector<Sample> pending_;
};

}  // namespace kvasir::ts
