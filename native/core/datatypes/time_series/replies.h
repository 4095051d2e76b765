// The parts of replies that the commands for one series and for many have in common.
#pragma once

#include "datatypes/time_series/command.h"
#include "types/time_series/range.h"

namespace kvasir::ts {

void reply_row(Reply& reply, Time time, std::span<const double> values);
// Replies with the open bucket if there is one, and otherwise with the newest sample.
void reply_newest(Reply& reply, const Series& series, std::optional<Sample> open_bucket);

// A map in RESP3. In RESP2 it is an array of arrays, each of which starts with its name.
void begin_named_items(Reply& reply, size_t count);
void begin_named_item(Reply& reply, Slice name, int resp2_fields, int resp3_fields);
void reply_label(Reply& reply, Slice name, std::optional<Slice> value);
void reply_labels(Reply& reply, const Labels& labels);

// What a range query reads of one series.
class RangeInput {
 public:
  RangeInput(const Entry& e, Span reach, std::optional<Sample> open_bucket);

  // Makes it independent of the key, which may then change. Only the labels and the chunks within reach are
  // kept.
  void detach();
  [[nodiscard]] Slice key() const { return copy_ == nullptr ? entry_->key() : copy_->key.slice(); }
  [[nodiscard]] const Series& series() const {
    return copy_ == nullptr ? as_series(entry_->collection()) : copy_->series;
  }
  [[nodiscard]] Time horizon() const { return horizon_; }
  void run(const RangeQuery& query, const RowSink& sink) const {
    run_query(query, series().samples, horizon_, sink);
  }

 private:
  struct Copy {
    Text key;
    Series series;
  };
  const Entry* entry_;
  Span reach_;
  Time horizon_;
  std::shared_ptr<Copy> copy_;
};

// The work of a range query, summed over its series.
class RangeCost {
 public:
  void add(const RangeQuery& query, const RangeInput& input);
  // In the unit of command-slice-threshold.
  [[nodiscard]] size_t elements() const { return elements_ + empty_values_; }
  // False: the query is too large, and an error was replied.
  bool check(Reply& reply) const;

 private:
  size_t elements_ = 0, empty_values_ = 0;
};

inline bool is_long_query(const Call& call, size_t elements) {
  const auto threshold = static_cast<size_t>(call.core.settings.slice_threshold);
  return threshold != 0 && elements >= threshold;
}

}  // namespace kvasir::ts
