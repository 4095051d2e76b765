// Histograms of command latencies (INFO latencystats, LATENCY HISTOGRAM) and of element sizes (check-rdb).
//
// Log-linear like Valkey's HdrHistogram: values below 2^(kBits+1) have a counter each; above, every power of
// two is cut into 2^kBits counters. A value is reported as the largest value that its counter covers. The
// counters of a power of two are allocated when the first value falls there: a command touches three or four
// segments.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>

#include "base/memory/alloc.h"

namespace kvasir {

namespace detail {
// The number of low bits that v loses in its counter's index.
template <unsigned kBits>
constexpr unsigned histogram_shift(int64_t v) {
  const uint64_t bits = static_cast<uint64_t>(v) | ((uint64_t{2} << kBits) - 1);
  return static_cast<unsigned>(63 - std::countl_zero(bits)) - kBits;
}
}  // namespace detail

template <unsigned kBits, int64_t kLeast, int64_t kMost>
class LogHistogram {
 public:
  LogHistogram() = default;
  ~LogHistogram() { reset(); }
  LogHistogram(const LogHistogram&) = delete;
  LogHistogram& operator=(const LogHistogram&) = delete;

  // Values are clamped to [kLeast, kMost].
  [[gnu::always_inline]] void record(int64_t v) {
    count_++;
    if (v >= kLeast && v <= kMost) [[likely]] {
      const size_t i = index_of(v);
      if (uint64_t* const segment = segments_[i / kHalf]) [[likely]] {
        segment[i % kHalf]++;
        return;
      }
    }
    record_rare(v);
  }

  [[nodiscard]] uint64_t count() const { return count_; }

  // The value at `percentile` (0 to 100); 0 if the histogram is empty.
  [[nodiscard]] int64_t value_at_percentile(double percentile) const {
    const double share = std::min(percentile, 100.0) / 100 * static_cast<double>(count_) + 0.5;
    const uint64_t wanted = std::max<uint64_t>(1, static_cast<uint64_t>(share));
    uint64_t seen = 0;
    for (size_t first = 0; first < kCounters; first += kHalf) {
      const uint64_t* const segment = segments_[first / kHalf];
      if (segment == nullptr) continue;
      for (size_t i = 0; i < kHalf; i++) {
        seen += segment[i];
        if (seen >= wanted) return percentile == 0.0 ? lowest(first + i) : highest(first + i);
      }
    }
    return 0;
  }

  // For values in nanoseconds. Calls emit(microseconds, cumulative count) for each power of two from 1024 ns
  // at which the count grows.
  template <typename F>
  void for_each_power(F emit) const {
    uint64_t seen = 0;
    uint64_t emitted = 0;
    size_t i = 0;
    for (int64_t level = 1024; seen < count_; level *= 2) {
      // The sum includes the counter whose range begins exactly at `level`.
      size_t last = i;
      for (; i < kCounters && lowest(i) <= level; i++) {
        seen += at(i);
        last = i;
      }
      if (seen > emitted) emit(highest(last) / 1000, seen);
      emitted = seen;
    }
  }

  void reset() {
    for (uint64_t*& s : segments_) {
      mem_free(s);
      s = nullptr;
    }
    count_ = 0;
  }

  [[nodiscard]] size_t footprint() const {
    size_t n = sizeof(*this);
    for (const uint64_t* s : segments_) n += s == nullptr ? 0 : kHalf * sizeof(uint64_t);
    return n;
  }

 private:
  static constexpr size_t kHalf = size_t{1} << kBits;
  static constexpr size_t kSegments = detail::histogram_shift<kBits>(kMost) + 2;
  static constexpr size_t kCounters = kSegments * kHalf;

  // For a value out of range, or the first of its segment.
  [[gnu::cold, gnu::noinline]] void record_rare(int64_t v) {
    const size_t i = index_of(std::clamp(v, kLeast, kMost));
    uint64_t*& segment = segments_[i / kHalf];
    if (segment == nullptr) segment = static_cast<uint64_t*>(mem_calloc(kHalf * sizeof(uint64_t)));
    segment[i % kHalf]++;
  }
  static size_t index_of(int64_t v) {
    const unsigned shift = detail::histogram_shift<kBits>(v);
    return (static_cast<size_t>(shift) << kBits) + (static_cast<uint64_t>(v) >> shift);
  }
  static unsigned shift_of(size_t i) { return i < 2 * kHalf ? 0 : static_cast<unsigned>(i / kHalf) - 1; }
  static int64_t lowest(size_t i) {
    const unsigned shift = shift_of(i);
    return static_cast<int64_t>(i - shift * kHalf) << shift;
  }
  static int64_t highest(size_t i) { return lowest(i) + (int64_t{1} << shift_of(i)) - 1; }
  [[nodiscard]] uint64_t at(size_t i) const {
    const uint64_t* s = segments_[i / kHalf];
    return s == nullptr ? 0 : s[i % kHalf];
  }

  std::array<uint64_t*, kSegments> segments_{};
  uint64_t count_ = 0;
};

// Nanoseconds, two significant digits.
inline constexpr int64_t kMostLatencyNs = 1000000000;
using LatencyHistogram = LogHistogram<7, 1, kMostLatencyNs>;

}  // namespace kvasir
