#include "types/time_series/accumulator.h"

namespace kvasir::ts {

double interpolate(Sample a, Sample b, Time time) {
  return a.value +
         static_cast<double>(time - a.time) * (b.value - a.value) / static_cast<double>(b.time - a.time);
}

void Accumulator::add_to_mean(double v) {
  if (!is_mean && std::isfinite(value + v)) [[likely]] {
    value += v;
    return;
  }
  const auto n = static_cast<double>(count + 1);
  value = (is_mean ? value * ((n - 1) / n) : value / n) + v / n;
  is_mean = true;
}

void Accumulator::add_to_area(Sample sample) {
  if (empty() && !has_lead_in) {
    since = sample.time;
  } else {
    if (empty()) previous = {since, interpolate(previous, sample, since)};
    value += (previous.value + sample.value) * static_cast<double>(std::abs(sample.time - previous.time)) / 2;
  }
  previous = sample;
}

void Accumulator::lead_in(Sample outside, Time edge) {
  has_lead_in = true;
  previous = outside;
  since = edge;
}

void Accumulator::lead_out(Sample outside, Time edge) {
  if (!empty()) add_to_area({edge, interpolate(previous, outside, edge)});
}

void Accumulator::add(Sample sample) {
  using enum Aggregator;
  const double v = sample.value;
  if (!takes(v)) return;
  switch (kind) {
    case kMin:
    case kMax:
    case kRange:
      min = std::min(min, v);
      max = std::max(max, v);
      break;
    case kStdP:
    case kStdS:
    case kVarP:
    case kVarS:
      squares += v * v;
      [[fallthrough]];
    case kSum:
      value += v;
      break;
    case kAvg:
      add_to_mean(v);
      break;
    case kCount:
    case kCountNan:
    case kCountAll:
      value++;
      break;
    case kFirst:
    case kLast:
      if (empty() || kind == kLast) value = v;
      break;
    case kTwa:
      add_to_area(sample);
  }
  count++;
}

double Accumulator::variance(uint64_t divisor) const {
  if (count == 1) return 0;
  const double spread = squares - value * value / static_cast<double>(count);
  return std::max(spread, 0.0) / static_cast<double>(divisor);
}

double Accumulator::result() const {
  using enum Aggregator;
  if (empty()) return kind == kSum || kind == kCount || kind == kCountNan || kind == kCountAll ? 0 : kNan;
  switch (kind) {
    case kMin:
      return min;
    case kMax:
      return max;
    case kRange:
      return max - min;
    case kAvg:
      return is_mean ? value : value / static_cast<double>(count);
    case kVarP:
      return variance(count);
    case kVarS:
      return variance(count - 1);
    case kStdP:
      return std::sqrt(variance(count));
    case kStdS:
      return std::sqrt(variance(count - 1));
    case kTwa:
      return previous.time == since ? previous.value
                                    : value / static_cast<double>(std::abs(previous.time - since));
    default:
      return value;
  }
}

}  // namespace kvasir::ts
