// Checks that any payload without footer is either refused or gives a series that is in order, answers
// queries, takes writes, and can be saved and loaded again.
#include "keyspace/value.h"
#include "persist/rdb/dump_payload.h"
#include "types/time_series/range.h"
#include "types/time_series/series.h"

using namespace kvasir;
using namespace kvasir::ts;

namespace {

Entry* load_within(Slice payload, size_t room) {
  RdbInput in(payload);
  in.memory_room = room;
  Entry* entry = nullptr;
  return load_payload(in, "key", kNoExpiry, {}, &entry) == RdbLoaded::kOk ? entry : nullptr;
}

void read_series(const Series& series, bool reverse) {
  RangeQuery query;
  query.reverse = reverse;
  size_t rows = 0;
  Time previous = 0;
  const RowSink check_order = [&](Time time, std::span<const double>) {
    CHECK(time >= 0 && (rows == 0 || (reverse ? time < previous : time > previous)));
    previous = time;
    rows++;
    return true;
  };
  run_query(query, series.samples, 0, check_order);
  CHECK(rows == series.samples.count({}));
  query.reports_empty = true;
  query.limit = 50;
  for (const Rule& rule : series.rules) {
    query.aggregators = {rule.state.kind};
    query.buckets = rule.buckets;
    rows = 0;
    run_query(query, series.samples, series.horizon(), check_order);
  }
}

void change_series(Series& series) {
  Samples& samples = series.samples;
  for (const Time step : {1, 1000}) {
    const Sample sample{saturated_sum(samples.empty() ? 0 : samples.last().time, step), 0.1};
    CHECK(series.put(sample));
    for (Rule& rule : series.rules) rule.advance(sample);
  }
  const Time middle = samples.first().time / 2 + samples.last().time / 2;
  samples.put({middle, 7});
  CHECK(samples.find(middle) == 7);
  CHECK(samples.erase({middle - 9, middle}) > 0 && !samples.find(middle));
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0 || data[0] != static_cast<uint8_t>(RdbType::kModule)) return 0;
  Entry* const entry = load_within({reinterpret_cast<const char*>(data), size}, 1 << 16);
  if (entry == nullptr) return 0;
  if (entry->type() == kSeries) {
    Series& series = as_series(entry->collection());
    read_series(series, false);
    change_series(series);
    read_series(series, true);
    const std::string payload = portable_payload(*entry);
    Entry* const again = load_within(payload, SIZE_MAX);
    CHECK(again != nullptr && portable_payload(*again) == payload);
    value_destroy(again);
  }
  value_destroy(entry);
  return 0;
}
