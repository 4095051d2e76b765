// The vocabulary of time series. docs/internals/time-series.md has the rules that they share with Redis.
#pragma once

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <limits>
#include <string>
#include <vector>

#include "base/memory/counted_allocator.h"
#include "base/strings/slice.h"

namespace kvasir::ts {

// Milliseconds. The time of a sample is never negative.
using Time = int64_t;
inline constexpr Time kMaxTime = INT64_MAX;
inline constexpr double kNan = std::numeric_limits<double>::quiet_NaN();

struct Sample {
  Time time;
  double value;
};

// Includes both ends.
struct Span {
  Time from = 0, to = kMaxTime;
  [[nodiscard]] bool contains(Time t) const { return t >= from && t <= to; }
};

// `b` is not negative.
inline Time saturated_sum(Time a, Time b) { return a > kMaxTime - b ? kMaxTime : a + b; }

// Processors differ in the sign of a NaN that they compute.
inline double canonical(double v) { return std::isnan(v) ? kNan : v; }

struct Buckets {
  Time duration = 1, alignment = 0;

  // The first and the last bucket are cut to the valid times.
  [[nodiscard]] Span around(Time t) const {
    Time offset = (t - alignment) % duration;
    if (offset < 0) offset += duration;
    return {std::max<Time>(t - offset, 0), saturated_sum(t, duration - 1 - offset)};
  }
};

template <class T>
using Vector = std::vector<T, CountedAllocator<T>>;

// A string that counts in used_memory.
struct Text : std::basic_string<char, std::char_traits<char>, CountedAllocator<char>> {
  Text() = default;
  explicit Text(Slice s) : basic_string(s.view()) {}
  [[nodiscard]] Slice slice() const { return {data(), size()}; }
};

}  // namespace kvasir::ts
