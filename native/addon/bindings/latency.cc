// Implements src/native/latency.ts.
#include "generated.h"

namespace kvasir::js {

std::vector<std::tuple<std::string, Number, Number, Number, std::vector<std::tuple<Number, Number>>>>
LatencyBinding::all() {
  std::vector<std::tuple<std::string, Number, Number, Number, std::vector<std::tuple<Number, Number>>>> rows;
  for (const auto& [event, series] : engine.latency.all()) {
    std::vector<std::tuple<Number, Number>> samples;
    for (size_t i = 0; i < LatencyMonitor::kSamples; i++) {
      const LatencyMonitor::Sample& one = series.samples[(series.next + i) % LatencyMonitor::kSamples];
      if (one.time_s != 0) samples.emplace_back(one.time_s, one.ms);
    }
    rows.emplace_back(event, series.max, series.sum, series.count, std::move(samples));
  }
  return rows;
}

Number LatencyBinding::reset(const std::optional<std::string>& event) {
  return event ? engine.latency.reset(*event) : engine.latency.reset_all();
}

void LatencyBinding::add(const std::string& event, int64_t ms) {
  engine.latency.sample(event.c_str(), ms * 1000);
}

}  // namespace kvasir::js
