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

[[gnu::flatten]] void Accumulator::add_all(std::span<const Sample> samples) {
  using enum Aggregator;
  Accumulator state = *this;  // a local copy can stay in registers
  const auto each = [&](const auto& step) {
    for (const Sample& sample : samples) {
      if (!state.takes(sample.value)) continue;
      step(sample);
      state.count++;
    }
  };
  switch (kind) {
    case kMin:
    case kMax:
    case kRange:
      each([&](Sample s) {
        state.min = std::min(state.min, s.value);
        state.max = std::max(state.max, s.value);
      });
      break;
    case kStdP:
    case kStdS:
    case kVarP:
    case kVarS:
      each([&](Sample s) {
        state.squares += s.value * s.value;
        state.value += s.value;
      });
      break;
    case kSum:
      each([&](Sample s) { state.value += s.value; });
      break;
    case kAvg:
      each([&](Sample s) { state.add_to_mean(s.value); });
      break;
    case kCount:
    case kCountNan:
    case kCountAll:
      each([&](Sample) { state.value++; });
      break;
    case kFirst:
    case kLast:
      each([&](Sample s) {
        if (state.empty() || kind == kLast) state.value = s.value;
      });
      break;
    case kTwa:
      each([&](Sample s) { state.add_to_area(s); });
  }
  *this = state;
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
