#include "types/time_series/series.h"

#include "types/defrag.h"

namespace kvasir::ts {

std::optional<double> resolve_duplicate(Policy policy, double old_value, double new_value) {
  if (policy == Policy::kFirst) return std::isnan(old_value) ? new_value : old_value;
  if (policy == Policy::kLast) return std::isnan(new_value) ? old_value : new_value;
  if (policy == Policy::kBlock || std::isnan(old_value) != std::isnan(new_value)) return std::nullopt;
  if (policy == Policy::kSum) return old_value + new_value;
  return policy == Policy::kMin ? std::min(new_value, old_value) : std::max(new_value, old_value);
}

const Text* find_label(const Labels& labels, Slice name) {
  for (const Label& label : labels) {
    if (label.name.slice() == name) return &label.value;
  }
  return nullptr;
}

std::optional<Sample> Rule::advance(Sample sample) {
  std::optional<Sample> closed;
  if (!open.contains(sample.time)) {
    const Span next = buckets.around(sample.time);
    Accumulator fresh(state.kind);
    if (has_started() && sample.time > open.to) {
      if (state.kind == Aggregator::kTwa && !state.empty()) {
        fresh.lead_in(state.previous, next.from);
        if (state.takes(sample.value)) state.lead_out(sample, open.to + 1);
      }
      if (!state.empty()) closed = Sample{open.from, state.result()};
    }
    state = fresh;
    checkpoint.reset();
    open = next;
  }
  state.add(sample);
  return closed;
}

namespace {

void drop_checkpoints(Vector<Rule>& rules, Time changed) {
  for (Rule& rule : rules) {
    if (rule.checkpoint && changed <= rule.checkpoint->read.to) rule.checkpoint.reset();
  }
}

// The state before the first sample of a bucket.
Accumulator begin_bucket(const Series& series, Aggregator kind, Span bucket) {
  Accumulator state(kind);
  if (kind != Aggregator::kTwa) return state;
  if (const auto before = series.samples.find_number(series.retained({0, bucket.from - 1}), true))
    state.lead_in(*before, bucket.from);
  return state;
}

void accumulate_span(const Samples& samples, Span span, Accumulator& state) {
  samples.scan_runs(span, false, [&](std::span<const Sample> run) {
    state.add_all(run);
    return true;
  });
}

}  // namespace

bool Series::put(Sample sample) {
  if (samples.bytes() >= kMaxSampleBytes) [[unlikely]] {
    if (retention == 0 || samples.chunks().front().last().time >= sample.time - retention) return false;
    samples.drop_chunks_before(sample.time - retention);
  }
  drop_checkpoints(rules, sample.time);
  const size_t chunks = samples.chunks().size();
  samples.put({sample.time, canonical(sample.value)});
  if (samples.chunks().size() > chunks) samples.drop_chunks_before(horizon());
  return true;
}

size_t Series::erase(Span span) {
  drop_checkpoints(rules, -1);
  return samples.erase(span);
}

void Series::set_retention(Time time) {
  drop_checkpoints(rules, -1);
  retention = time;
}

void Series::reopen(Rule& rule) const {
  if (samples.empty()) {
    rule.open = Rule::kNotStarted;
    rule.state = Accumulator(rule.state.kind);
    return;
  }
  const Span was_open = std::exchange(rule.open, rule.buckets.around(samples.last().time));
  if (!rule.checkpoint || rule.checkpoint->read.from < horizon() || was_open.from != rule.open.from) {
    const Accumulator state = begin_bucket(*this, rule.state.kind, rule.open);
    const Time from = retained(rule.open).from;
    rule.checkpoint = {{state.has_lead_in ? state.previous.time : from, from - 1}, state};
  }
  Rule::Checkpoint& checkpoint = *rule.checkpoint;
  const Time settled = std::max(checkpoint.read.to, samples.chunks().back().first().time - 1);
  accumulate_span(samples, {checkpoint.read.to + 1, settled}, checkpoint.state);
  checkpoint.read.to = settled;
  rule.state = checkpoint.state;
  accumulate_span(samples, {settled + 1, kMaxTime}, rule.state);
}

Accumulator Series::aggregate(Aggregator kind, Span bucket) const {
  Accumulator state = begin_bucket(*this, kind, bucket);
  accumulate_span(samples, retained(bucket), state);
  if (kind == Aggregator::kTwa && bucket.to < kMaxTime) {
    if (const auto after = samples.find_number({bucket.to + 1, kMaxTime}, false))
      state.lead_out(*after, bucket.to + 1);
  }
  return state;
}

const Rule* Series::rule_for(Slice destination) const {
  for (const Rule& rule : rules) {
    if (rule.destination.slice() == destination) return &rule;
  }
  return nullptr;
}

namespace {

template <class... Numbers>
void mix_numbers(Sha1::Digest* digest, Numbers... numbers) {
  (digest_mix(digest, {reinterpret_cast<const char*>(&numbers), sizeof numbers}), ...);
}

void mix_series(CollectionView c, Sha1::Digest* digest) {
  const Series& series = as_series(c);
  mix_contents(c, digest);
  mix_numbers(digest, series.policy, series.ignore_time, series.ignore_value, series.samples.chunk_bytes,
              series.samples.compressed);
  for (const Text& key : series.source) digest_mix(digest, key.slice());
  for (const Rule& rule : series.rules) {
    digest_mix(digest, rule.destination.slice());
    mix_numbers(digest, rule.buckets, rule.open, rule.state.kind, canonical(rule.state.result()));
  }
}

// Calls visit(container) for each container that has an allocation, apart from the samples.
template <class S, class Visit>
void for_each_allocation(S& series, const Visit& visit) {
  const auto one = [&]<class Container>(Container& container) {
    if (container.capacity() > Container().capacity()) visit(container);
  };
  one(series.labels);
  one(series.rules);
  one(series.source);
  for (auto& label : series.labels) {
    one(label.name);
    one(label.value);
  }
  for (auto& rule : series.rules) one(rule.destination);
  for (auto& key : series.source) one(key);
}

size_t bytes_beside_chunks(const Series& series) {
  size_t bytes = mem_usable(&series) + series.samples.chunks().capacity() * sizeof(Chunk);
  for_each_allocation(series, [&](const auto& container) { bytes += mem_usable(container.data()); });
  return bytes;
}

// A new sample ends the sharing of the last chunk.
size_t series_duplicate_bytes(CollectionView c) {
  const Series& series = as_series(c);
  const Vector<Chunk>& chunks = series.samples.chunks();
  return bytes_beside_chunks(series) + chunks.size() * sizeof(size_t) +
         (chunks.empty() ? 0 : chunks.back().allocated());
}

size_t series_bytes(CollectionView c, size_t /*samples*/) {
  const Series& series = as_series(c);
  size_t bytes = bytes_beside_chunks(series);
  for (const Chunk& chunk : series.samples.chunks()) bytes += chunk.allocated();
  // Its own nodes in the label index: one for the key, and one for each label.
  return bytes + (series.labels.empty() ? 0 : 64 + 48 * series.labels.size());
}

size_t series_charge(CollectionView c) {
  constexpr size_t kLabelCharge = sizeof(Label) + 48;  // with its node in the label index
  const Series& series = as_series(c);
  size_t sum = sizeof series + series.samples.bytes() + series.rules.size() * sizeof(Rule);
  for (const Label& label : series.labels) sum += kLabelCharge + label.name.size() + label.value.size();
  return sum;
}

bool defrag_series(const Collection& c, DefragCursor& cursor, Relocator& relocator) {
  Series& series = as_series(c);
  if (cursor.index == 0) {
    for_each_allocation(series, [&]<class Container>(Container& container) {
      if (relocator.should_move(container.data())) Container(container).swap(container);
    });
  }
  if (cursor.index < series.samples.chunks().size()) series.samples.defrag(cursor.index++, relocator);
  return cursor.index < series.samples.chunks().size();
}

}  // namespace

void mix_contents(CollectionView c, Sha1::Digest* digest) {
  const Series& series = as_series(c);
  mix_numbers(digest, series.retention);
  for (const Label& label : series.labels) {
    digest_mix(digest, label.name.slice());
    digest_mix(digest, label.value.slice());
  }
  series.samples.scan(series.retained(), false, [&](Sample sample) {
    mix_numbers(digest, Sample{sample.time, canonical(sample.value)});
    return true;
  });
}

constinit const CollectionOps kSeriesOps = {
    .size = nullptr,
    .duplicate = [](CollectionView c) { return Collection{Encoding::kRaw, new Series(as_series(c))}; },
    .destroy = [](Collection c) { delete &as_series(c); },
    .free_effort =
        [](CollectionView c) {
          return 1 + as_series(c).samples.chunks().size() + as_series(c).labels.size();
        },
    .bytes = series_bytes,
    .charge = series_charge,
    .recount = nullptr,
    .mix = mix_series,
    .walk_effort = [](CollectionView) { return size_t{0}; },
    .open_walk = nullptr,
    .walked = [](CollectionView) { return false; },
    .defrag = defrag_series,
    .duplicate_bytes = series_duplicate_bytes,
};

}  // namespace kvasir::ts
