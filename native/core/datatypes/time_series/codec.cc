// Time series in RDB files and the AOF. See docs/internals/time-series.md.
#include <bit>

#include "datatypes/time_series/descriptor.h"
#include "persist/type_codec.h"

namespace kvasir::ts {

namespace {

constexpr unsigned kOldestSeriesVersion = 7, kVersionWithIgnore = 8, kVersionWithNan = 9;
constexpr uint64_t kPlainFlag = 1, kCompressedFlag = 2;

// PartWriter and PartReader choose the kind of each part by the type of its variable.
struct PartWriter {
  ModuleWriter& out;

  void part(double v) const { out.real(canonical(v)); }
  void part(Slice s) const { out.string(s); }
  void part(const Text& s) const { out.string(s.slice()); }
  void part(const auto& n) const { out.integer(static_cast<uint64_t>(n)); }
  bool operator()(const auto&... parts) const {
    (part(parts), ...);
    return true;
  }
};

struct PartReader {
  ModuleReader& in;
  size_t bytes = 0;
  // Redis can save a rule's destination out of order, if clients write to it too.
  std::vector<Sample> unordered{};

  [[nodiscard]] bool expect(bool valid) const { return valid || in.input().refuse("Invalid time series"); }
  bool charge(size_t more) {
    bytes += more;
    return bytes <= in.input().memory_room || in.input().refuse_for_memory();
  }
  bool part(double& v) { return in.real(&v); }
  // The slice is valid until the next read.
  bool part(Slice& s) { return in.string(&s); }
  bool part(Text& text) {
    Slice s;
    if (!part(s) || !charge(sizeof text + s.size)) return false;
    text = Text(s);
    return true;
  }
  template <class Integer>
  bool part(Integer& out) {
    uint64_t n = 0;
    if (!in.integer(&n)) return false;
    out = static_cast<Integer>(n);
    return expect(static_cast<uint64_t>(out) == n);
  }
  bool operator()(auto&... parts) { return (part(parts) && ...); }
};

// Saves or loads the state of the open bucket.
template <class Parts>
bool transfer_state(Parts& parts, Accumulator& state, Span open) {
  using enum Aggregator;
  switch (state.kind) {
    case kMin:
    case kMax:
    case kRange:
      return parts(state.max, state.min);
    case kStdP:
    case kStdS:
    case kVarP:
    case kVarS:
      return parts(state.value, state.squares, state.count);
    case kFirst: {
      bool empty = state.empty();
      if (!parts(state.value, empty)) return false;
      state.count = empty ? 0 : 1;
      return true;
    }
    case kAvg: {
      auto count = static_cast<double>(state.count);
      if (!parts(state.value, count, state.is_mean) || !(count >= 0 && count <= 0x1p63)) return false;
      state.count = static_cast<uint64_t>(count);
      return true;
    }
    case kTwa: {
      Time end = saturated_sum(open.to, 1), until = state.previous.time;
      bool is_first = !state.has_lead_in, reverse = false;
      if (!parts(state.value, state.previous.time, state.previous.value, open.from, end, state.since, until,
                 is_first, state.count, reverse))
        return false;
      state.has_lead_in = !is_first;
      if (state.has_lead_in) state.since = open.from;
      return true;
    }
    default:
      return parts(state.value);
  }
}

void save_chunk(const PartWriter& write, const Samples& samples, const Chunk& chunk, size_t count,
                size_t min_bytes) {
  std::string data = chunk.data().str();
  data.resize(std::max(data.size(), min_bytes));
  if (samples.compressed) {
    const Chunk::Tail& tail = chunk.tail();
    write(data.size(), count, tail.bits, std::bit_cast<uint64_t>(chunk.first().value), chunk.first().time,
          tail.sample.time, tail.interval, std::bit_cast<uint64_t>(tail.sample.value), tail.leading,
          tail.trailing);
  } else {
    write(chunk.first().time, count, data.size());
  }
  write(Slice(data));
}

unsigned lowest_series_version(CollectionView c) {
  const Series& series = as_series(c);
  const auto involves_nan = [](const Rule& rule) {
    return rule.state.kind >= Aggregator::kCountNan || (rule.has_started() && rule.state.empty());
  };
  if (std::ranges::any_of(series.rules, involves_nan) ||
      std::ranges::any_of(series.samples.chunks(), &Chunk::has_nan))
    return kVersionWithNan;
  const bool ignores = series.ignore_time != 0 || std::bit_cast<uint64_t>(series.ignore_value) != 0;
  return ignores ? kVersionWithIgnore : kOldestSeriesVersion;
}

// The last chunk is padded to its full size.
bool is_padded_series(CollectionView c) {
  constexpr size_t kFewChunks = 8;
  return as_series(c).samples.chunks().size() <= kFewChunks;
}

void save_series(ModuleWriter& out, CollectionView c) {
  const Series& series = as_series(c);
  const Samples& samples = series.samples;
  const PartWriter write{out};
  const unsigned version = lowest_series_version(c);
  const Sample last = samples.empty() ? Sample{0, 0} : samples.last();
  write(out.key(), series.retention, samples.chunk_bytes, samples.compressed ? kCompressedFlag : kPlainFlag,
        last.time, last.value, samples.count({}), series.policy, series.source.size());
  for (const Text& key : series.source) write(key);
  if (version >= kVersionWithIgnore) write(series.ignore_time, series.ignore_value);
  write(series.labels.size());
  for (const Label& label : series.labels) write(label.name, label.value);
  write(series.rules.size());
  for (const Rule& rule : series.rules) {
    Accumulator state = rule.state;
    write(rule.destination, rule.buckets.duration, rule.buckets.alignment, state.kind, rule.open.from);
    if (version >= kVersionWithNan) write(!state.empty());
    transfer_state(write, state, rule.open);
  }
  // Redis needs a last chunk with room for further samples.
  write(std::max<size_t>(samples.chunks().size(), 1));
  if (samples.empty()) save_chunk(write, samples, {last, samples.compressed}, 0, samples.chunk_bytes);
  for (const Chunk& chunk : samples.chunks())
    save_chunk(write, samples, chunk, chunk.size(),
               &chunk == &samples.chunks().back() ? samples.chunk_bytes : sizeof(Sample));
}

bool load_head(PartReader& read, Series& series) {
  Slice key;
  Sample last{};
  uint64_t flags = 0, total = 0, chunk_bytes = 0;
  bool has_source = false;
  if (!read(key, series.retention, chunk_bytes, flags, last.time, last.value, total, series.policy,
            has_source) ||
      (has_source && !read(series.source.emplace_back())) ||
      (read.in.version() >= kVersionWithIgnore && !read(series.ignore_time, series.ignore_value)))
    return false;
  series.samples.compressed = (flags & kPlainFlag) == 0;
  series.samples.chunk_bytes = static_cast<uint32_t>(chunk_bytes);
  return read.expect(series.retention >= 0 && Samples::is_chunk_size(static_cast<int64_t>(chunk_bytes)) &&
                     series.policy <= Policy::kSum && series.ignore_time >= 0 && series.ignore_value >= 0);
}

bool load_label(PartReader& read, Series& series) {
  Label& label = series.labels.emplace_back();
  return read(label.name, label.value);
}

bool load_rule(PartReader& read, Series& series) {
  Rule rule{{}, {}, Accumulator(Aggregator::kMin)};
  Accumulator& state = rule.state;
  Time start = 0;
  bool has_value = true;
  if (!read(rule.destination, rule.buckets.duration, rule.buckets.alignment, state.kind, start) ||
      (read.in.version() >= kVersionWithNan && !read(has_value)) || !read.charge(sizeof rule) ||
      !read.expect(rule.buckets.duration > 0 && rule.buckets.alignment >= 0 &&
                   state.kind >= Aggregator::kMin && state.kind <= Aggregator::kCountAll &&
                   series.rules.size() < Series::kMaxRules))
    return false;
  state.count = has_value ? 1 : 0;
  if (!transfer_state(read, state, {})) return false;
  if (start >= 0) {
    rule.open = rule.buckets.around(start);
    if (state.has_lead_in) state.since = rule.open.from;
  } else {
    state = Accumulator(state.kind);
  }
  if (!read.expect(state.since >= 0 && state.previous.time >= 0)) return false;
  series.rules.push_back(std::move(rule));
  return true;
}

bool load_chunk(PartReader& read, Series& series) {
  Samples& samples = series.samples;
  uint64_t count = 0, value = 0, derived = 0;
  Time time = 0;
  Slice data;
  if (!(samples.compressed
            ? read(derived, count, derived, value, time, derived, derived, derived, derived, derived, data)
            : read(derived, count, derived, data)))
    return false;
  if (count == 0) return true;
  const Sample first{time, std::bit_cast<double>(value)};
  std::optional<Chunk> chunk = Chunk::parse(first, samples.compressed, count, data);
  if (!chunk || (!samples.empty() && chunk->first().time <= samples.last().time)) {
    return read.expect(count <= Series::kMaxSampleBytes / sizeof(Sample) - read.unordered.size()) &&
           read.charge(count * sizeof(Sample)) &&
           read.expect(Chunk::parse_unordered(first, samples.compressed, count, data, &read.unordered));
  }
  if (!read.charge(sizeof(Chunk) + chunk->data().size)) return false;
  samples.push(std::move(*chunk));
  return true;
}

bool load_series(ModuleReader& in, Collection* c) {
  PartReader read{in};
  auto series = std::make_unique<Series>();
  if (!load_head(read, *series)) return false;
  for (const auto load_item : {load_label, load_rule, load_chunk}) {
    uint64_t count = 0;
    if (!read(count)) return false;
    for (; count > 0; count--) {
      if (!load_item(read, *series)) return false;
    }
  }
  series->samples.put_all(std::move(read.unordered));
  *c = {Encoding::kRaw, series.release()};
  return true;
}

void write_series(AofCommands& out, Slice key, CollectionView c) { aof_write_restore(out, key, kSeries, c); }

uint64_t scan_chunks(CollectionView c, const ElementSizeVisitor& visit) {
  for (const Chunk& chunk : as_series(c).samples.chunks()) visit(chunk.data().size);
  return as_series(c).samples.chunks().size();
}

constexpr unsigned kSeriesVersions[] = {kVersionWithNan, kVersionWithIgnore, kOldestSeriesVersion};
constexpr ModuleCodec kSeriesModule = {.versions = kSeriesVersions,
                                       .save = save_series,
                                       .load = load_series,
                                       .version_for = lowest_series_version,
                                       .is_padded = is_padded_series};

}  // namespace

constinit const TypeCodec kSeriesCodec = {
    .module = &kSeriesModule,
    .dumps_for_redis = true,
    .aof_write = write_series,
    .scan_elements = scan_chunks,
    .mix_repeatable = mix_contents,
};

}  // namespace kvasir::ts
