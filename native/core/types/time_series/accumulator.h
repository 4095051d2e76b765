// The aggregate of one bucket, for queries and for compaction rules.
#pragma once

#include <cfloat>
#include <optional>
#include <span>

#include "types/time_series/sample.h"

namespace kvasir::ts {

// The numbers are those in files.
enum class Aggregator : uint8_t {
  kMin = 1,
  kMax,
  kSum,
  kAvg,
  kCount,
  kFirst,
  kLast,
  kRange,
  kStdP,
  kStdS,
  kVarP,
  kVarS,
  kTwa,
  kCountNan,
  kCountAll
};
inline constexpr const char* kAggregatorNames[] = {"MIN",   "MAX",   "SUM",   "AVG",      "COUNT",
                                                   "FIRST", "LAST",  "RANGE", "STD.P",    "STD.S",
                                                   "VAR.P", "VAR.S", "TWA",   "COUNTNAN", "COUNTALL"};
inline const char* name_of(Aggregator kind) { return kAggregatorNames[static_cast<size_t>(kind) - 1]; }

// The value at `time` on the line through two samples.
double interpolate(Sample a, Sample b, Time time);

struct Accumulator {
  explicit Accumulator(Aggregator kind) : kind(kind) {}

  [[nodiscard]] bool takes(double v) const {
    return kind == Aggregator::kCountAll || std::isnan(v) == (kind == Aggregator::kCountNan);
  }
  // Samples come in order of time, rising or falling. Those that it does not take are skipped.
  void add(Sample sample) { add_all({&sample, 1}); }
  void add_all(std::span<const Sample> samples);
  // For kTwa, before the first add() and after the last: extends the area to the bucket's edge, towards a
  // sample beyond it.
  void lead_in(Sample outside, Time edge);
  void lead_out(Sample outside, Time edge);

  [[nodiscard]] bool empty() const { return count == 0; }
  [[nodiscard]] double result() const;

  Aggregator kind;
  bool is_mean = false;  // kAvg: the sum has overflowed, so `value` is the mean
  bool has_lead_in = false;
  uint64_t count = 0;  // files keep more than empty() only where the result needs it
  double value = 0;    // a sum, count, area or single value
  double squares = 0;
  double min = DBL_MAX, max = -DBL_MAX;
  Time since = 0;  // kTwa: where the area starts
  Sample previous{0, 0};

 private:
  void add_to_mean(double v);
  void add_to_area(Sample sample);
  [[nodiscard]] double variance(uint64_t divisor) const;
};

}  // namespace kvasir::ts
