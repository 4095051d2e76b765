#include "types/time_series/reduction.h"

namespace kvasir::ts {

bool Reduction::uses_extremes() const {
  return reducer_ == Aggregator::kMin || reducer_ == Aggregator::kMax || reducer_ == Aggregator::kRange;
}

Accumulator Reduction::state_of(const Row& row) const {
  Accumulator state(reducer_);
  if (row.count == 0) return state;
  state.count = row.count;
  state.is_mean = row.is_mean;
  state.value = state.min = row.first;
  state.squares = state.max = row.second;
  return state;
}

void Reduction::add_to(Row& row, std::span<const Sample> samples) const {
  Accumulator state = state_of(row);
  state.add_all(samples);
  row.count = state.count & uint64_t{INT64_MAX};
  row.is_mean = state.is_mean;
  row.first = uses_extremes() ? state.min : state.value;
  row.second = uses_extremes() ? state.max : state.squares;
}

void Reduction::add(Sample sample) {
  // A merge moves every row, so a batch grows with them.
  constexpr size_t kSmallestBatch = 256, kRowsPerPendingSample = 4;
  sample.time *= sign_;
  if (rows_.empty() || sample.time > rows_.back().time) {
    if (rows_.size() == limit_) return;
    next_ = rows_.size();
    rows_.push_back({.time = sample.time});
  } else if (next_ >= rows_.size() || rows_[next_].time != sample.time) {
    next_ = std::ranges::lower_bound(rows_, sample.time, {}, &Row::time) - rows_.begin();
  }
  if (rows_[next_].time == sample.time) return add_to(rows_[next_++], {&sample, 1});
  pending_.push_back(sample);
  if (pending_.size() >= std::max(kSmallestBatch, rows_.size() / kRowsPerPendingSample)) merge_pending();
}

void Reduction::merge_pending() {
  YieldPoints points;
  std::stable_sort(pending_.begin(), pending_.end(), [&](Sample a, Sample b) {
    points.pass();
    return a.time < b.time;
  });
  const auto starts_row = [&](size_t i) { return i == 0 || pending_[i - 1].time != pending_[i].time; };
  size_t unmoved = rows_.size();
  for (size_t i = 0; i < pending_.size(); i++) {
    if (starts_row(i)) rows_.emplace_back();
    points.pass();
  }
  for (size_t place = rows_.size(); !pending_.empty(); points.pass()) {
    Row& row = rows_[--place];
    if (unmoved > 0 && rows_[unmoved - 1].time > pending_.back().time) {
      row = rows_[--unmoved];
      continue;
    }
    size_t from = pending_.size() - 1;
    while (!starts_row(from)) from--;
    row = {.time = pending_[from].time};
    add_to(row, std::span(pending_).subspan(from));
    pending_.resize(from);
  }
  if (rows_.size() > limit_) rows_.resize(limit_);
}

size_t Reduction::finish() {
  merge_pending();
  return rows_.size();
}

Sample Reduction::take() {
  DCHECK(pending_.empty() && !rows_.empty());
  const Row row = rows_.front();
  rows_.pop_front();
  return {sign_ * row.time, row.count == 0 && reducer_ == Aggregator::kSum ? kNan : state_of(row).result()};
}

}  // namespace kvasir::ts
