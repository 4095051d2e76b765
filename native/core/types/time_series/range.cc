#include "types/time_series/range.h"

namespace kvasir::ts {

namespace {

bool passes_filters(const RangeQuery& query, Sample sample) {
  return (query.times.empty() || std::ranges::binary_search(query.times, sample.time)) &&
         (!query.values || (sample.value >= query.values->min && sample.value <= query.values->max));
}

// The part of the query's span that lies between the oldest and the newest sample.
Span covered_span(const RangeQuery& query, const Samples& samples, Time horizon) {
  if (samples.empty()) return {0, -1};
  return {std::max({query.span.from, horizon, samples.first().time}),
          std::min(query.span.to, samples.last().time)};
}

// Finds the numbers on both sides of a time. A series of calls in one direction decodes each chunk only a few
// times.
class Neighbours {
 public:
  // With `filters`, only the numbers that pass them.
  Neighbours(const Samples& samples, Time horizon, const RangeQuery* filters = nullptr)
      : samples_(samples), horizon_(horizon), filters_(filters) {}

  std::optional<Sample> before(Time time) {
    const auto next = seek(time);
    return next == numbers_.begin() ? std::nullopt : std::optional(next[-1]);
  }
  std::optional<Sample> at_or_after(Time time) {
    const auto next = seek(time);
    return next == numbers_.end() ? std::nullopt : std::optional(*next);
  }

 private:
  std::vector<Sample>::iterator seek(Time time) {
    if (!known_.contains(time)) load(time);
    return std::ranges::lower_bound(numbers_, time, {}, &Sample::time);
  }

  void load(Time time) {
    constexpr size_t kEachSide = 1024;
    numbers_.clear();
    const auto collect = [&](Span span, bool reverse) {
      const size_t enough = numbers_.size() + kEachSide;
      samples_.scan(span, reverse, [&](Sample sample) {
        if (!std::isnan(sample.value) && (filters_ == nullptr || passes_filters(*filters_, sample)))
          numbers_.push_back(sample);
        return numbers_.size() < enough;
      });
      return numbers_.size() == enough;
    };
    known_.from = collect({horizon_, time - 1}, true) ? numbers_.back().time + 1 : 0;
    std::reverse(numbers_.begin(), numbers_.end());
    known_.to = collect({std::max(time, horizon_), kMaxTime}, false) ? numbers_.back().time : kMaxTime;
  }

  const Samples& samples_;
  Time horizon_;
  const RangeQuery* filters_;
  Span known_{0, -1};
  std::vector<Sample> numbers_;
};

class BucketScan {
 public:
  BucketScan(const RangeQuery& query, const Samples& samples, Time horizon, const RowSink& sink)
      : query_(query),
        samples_(samples),
        sink_(sink),
        horizon_(horizon),
        span_(covered_span(query, samples, horizon)),
        starts_(samples, horizon),
        ends_(samples, horizon),
        carried_(samples, std::max(horizon, query.reach().from), &query),
        rows_left_(query.limit) {}

  void run() {
    if (span_.from > span_.to) return;
    if (fills_edge(query_.reverse)) open(query_.reverse ? span_.to : span_.from);
    std::vector<Sample> passed;
    samples_.scan_runs(span_, query_.reverse, [&](std::span<const Sample> run) {
      if (!query_.has_filters()) return add_run(run);
      passed.assign(run.begin(), run.end());
      std::erase_if(passed, [&](Sample sample) { return !passes_filters(query_, sample); });
      return add_run(passed);
    });
    if (states_.empty() || rows_left_ == 0) return;
    const bool has_last_bucket = fills_edge(!query_.reverse)
                                     ? advance_to(query_.reverse ? span_.from : span_.to, std::nullopt)
                                     : previous_.has_value();
    if (has_last_bucket) close(std::nullopt);
  }

 private:
  // Whether empty buckets are reported up to one end of the span: a gap needs a sample on both sides.
  [[nodiscard]] bool fills_edge(bool later) const {
    if (!query_.reports_empty || query_.is_weighted()) return query_.reports_empty;
    if (later && span_.to == kMaxTime) return false;
    bool found = false;
    samples_.scan(later ? Span{span_.to + 1, kMaxTime} : Span{horizon_, span_.from - 1}, !later,
                  [&](Sample sample) {
                    found = !std::isnan(sample.value) && passes_filters(query_, sample);
                    return !found;
                  });
    return found;
  }

  // A reverse scan meets a bucket's newest sample first.
  [[nodiscard]] Aggregator in_scan_order(Aggregator kind) const {
    using enum Aggregator;
    if (!query_.reverse || (kind != kFirst && kind != kLast)) return kind;
    return kind == kFirst ? kLast : kFirst;
  }

  // The edges of a time-weighted average.
  [[nodiscard]] Time start() const { return std::max(bucket_.from, query_.span.from); }
  [[nodiscard]] Time end() const { return std::min(saturated_sum(bucket_.to, 1), query_.span.to); }

  // The nearest number on one side of the bucket, whatever the filters.
  std::optional<Sample> outside(bool later) {
    if (!later) return starts_.before(start());
    const Time last = std::min(bucket_.to, query_.span.to);
    return last == kMaxTime ? std::nullopt : ends_.at_or_after(last + 1);
  }

  // The sample towards which a bucket's area extends, given the adjacent one of this scan.
  std::optional<Sample> neighbour(std::optional<Sample> adjacent, bool later) {
    if (!adjacent) return outside(later);
    return std::isnan(adjacent->value) ? std::nullopt : adjacent;
  }

  void open(Time time) {
    bucket_ = query_.buckets.around(time);
    states_.clear();
    for (const Aggregator kind : query_.aggregators) {
      Accumulator& state = states_.emplace_back(in_scan_order(kind));
      if (kind != Aggregator::kTwa) continue;
      if (const auto sample = neighbour(previous_, query_.reverse))
        state.lead_in(*sample, query_.reverse ? end() : start());
    }
  }

  double result(Accumulator& state, std::optional<Sample> next) {
    if (state.empty() && state.kind == in_scan_order(Aggregator::kLast)) {
      const std::optional<Sample> earlier = carried_.before(start());
      return earlier ? earlier->value : kNan;
    }
    if (state.kind != Aggregator::kTwa) return state.result();
    if (state.empty()) {
      const auto a = outside(false), b = outside(true);
      return a && b ? (interpolate(*a, *b, start()) + interpolate(*a, *b, end())) / 2 : kNan;
    }
    if (const auto sample = neighbour(next, !query_.reverse))
      state.lead_out(*sample, query_.reverse ? start() : end());
    return state.result();
  }

  void close(std::optional<Sample> next) {
    if (!query_.reports_empty && std::ranges::all_of(states_, &Accumulator::empty)) return;
    row_.clear();
    for (Accumulator& state : states_) row_.push_back(result(state, next));
    rows_left_ = sink_(saturated_sum(bucket_.from, query_.report_offset), row_) ? rows_left_ - 1 : 0;
    points_.pass();
  }

  // Returns false if no more rows are wanted.
  bool advance_to(Time time, std::optional<Sample> next) {
    if (states_.empty()) open(time);
    while (rows_left_ > 0 && !bucket_.contains(time)) {
      close(next);
      const Time adjacent = query_.reverse ? bucket_.from - 1 : bucket_.to + 1;
      open(query_.reports_empty ? adjacent : time);
    }
    return rows_left_ > 0;
  }

  // Returns false if no more rows are wanted.
  bool add_run(std::span<const Sample> run) {
    while (!run.empty()) {
      if (!advance_to(run[0].time, run[0])) return false;
      size_t count = 1;
      while (count + 8 <= run.size() && bucket_.contains(run[count + 7].time)) count += 8;
      while (count < run.size() && bucket_.contains(run[count].time)) count++;
      for (Accumulator& state : states_) state.add_all(run.first(count));
      previous_ = run[count - 1];
      run = run.subspan(count);
    }
    return true;
  }

  const RangeQuery& query_;
  const Samples& samples_;
  const RowSink& sink_;
  const Time horizon_;
  const Span span_;
  Neighbours starts_, ends_, carried_;
  size_t rows_left_;
  Span bucket_{0, -1};
  std::optional<Sample> previous_;
  std::vector<Accumulator> states_;
  std::vector<double> row_;
  YieldPoints points_;
};

}  // namespace

void run_query(const RangeQuery& query, const Samples& samples, Time horizon, const RowSink& sink) {
  if (!query.aggregators.empty()) return BucketScan(query, samples, horizon, sink).run();
  size_t left = query.limit;
  samples.scan(covered_span(query, samples, horizon), query.reverse, [&](Sample sample) {
    return !passes_filters(query, sample) || (sink(sample.time, {&sample.value, 1}) && --left > 0);
  });
}

size_t count_empty_buckets(const RangeQuery& query, const Samples& samples, Time horizon) {
  const Span span = covered_span(query, samples, horizon);
  if (!query.reports_empty || span.from > span.to) return 0;
  return std::min(query.limit, static_cast<size_t>((span.to - span.from) / query.buckets.duration) + 2);
}

}  // namespace kvasir::ts
