// A time series: its samples, options, labels and compaction rules. Collection::data is the object, which may
// be moved bytewise.
#pragma once

#include "types/time_series/accumulator.h"
#include "types/time_series/samples.h"
#include "types/type.h"

namespace kvasir::ts {

inline constexpr Type kSeries = Type::kSeries;

// What happens to a second sample for the same time. The numbers are those in files. Only Redis
// saves kUnset.
enum class Policy : uint8_t { kUnset, kBlock, kLast, kFirst, kMin, kMax, kSum };
inline constexpr const char* kPolicyNames[] = {"block", "last", "first", "min", "max", "sum"};
inline const char* name_of(Policy policy) { return kPolicyNames[static_cast<size_t>(policy) - 1]; }

// The value to keep, or nothing if the policy refuses the new one.
std::optional<double> resolve_duplicate(Policy policy, double old_value, double new_value);

struct Label {
  Text name, value;
};
using Labels = Vector<Label>;
const Text* find_label(const Labels& labels, Slice name);

struct Rule {
  static constexpr Span kNotStarted{-1, -1};
  [[nodiscard]] bool has_started() const { return open.from >= 0; }
  // Takes the source's newest sample. Returns the aggregate of the bucket that this closes, if any.
  std::optional<Sample> advance(Sample sample);

  Text destination;
  Buckets buckets;
  Accumulator state;  // of the open bucket
  Span open = kNotStarted;

  // A partial result of Series::reopen(). It is not saved, so it must never change a result.
  struct Checkpoint {
    Span read;  // the times of the samples that it depends on
    Accumulator state;
  };
  std::optional<Checkpoint> checkpoint{};
};

struct Series {
  // With these limits the payload of a series fits into an argument of 512 MB.
  static constexpr size_t kMaxSampleBytes = size_t{448} << 20, kMaxLabelBytes = size_t{16} << 20,
                          kMaxRules = 1024;

  static void* operator new(size_t size) { return mem_alloc(size); }
  static void operator delete(void* p) { mem_free(p); }

  // The oldest time within the retention.
  [[nodiscard]] Time horizon() const {
    return retention == 0 || samples.empty() ? 0 : std::max<Time>(samples.last().time - retention, 0);
  }
  [[nodiscard]] Span retained(Span span = {}) const { return {std::max(span.from, horizon()), span.to}; }
  // Stores the sample, and frees the chunks that have left the retention. Returns false if the series is
  // full.
  bool put(Sample sample);
  // Returns the number of deleted samples.
  size_t erase(Span span);
  void set_retention(Time time);
  // Computes a rule's open bucket from the samples. A repeated call reads only the newest chunks.
  void reopen(Rule& rule) const;
  // Computes a rule's bucket from the samples.
  [[nodiscard]] Accumulator aggregate(Aggregator kind, Span bucket) const;

  [[nodiscard]] const Rule* rule_for(Slice destination) const;
  [[nodiscard]] bool has_source(Slice key) const { return !source.empty() && source[0].slice() == key; }

  Samples samples;
  Time retention = 0;
  Time ignore_time = 0;
  double ignore_value = 0;
  Policy policy = Policy::kBlock;
  Labels labels;
  Vector<Rule> rules;
  Vector<Text> source;  // at most one key; a Text itself cannot be moved bytewise
};

inline const Series& as_series(CollectionView c) { return *static_cast<const Series*>(c.data); }
inline Series& as_series(const Collection& c) { return *static_cast<Series*>(c.data); }

// Mixes in the retention, the labels and the retained samples.
void mix_contents(CollectionView c, Sha1::Digest* digest);

extern const CollectionOps kSeriesOps;

}  // namespace kvasir::ts
