// TS.GET, TS.RANGE, TS.REVRANGE and TS.INFO.
#include "commands/slicing.h"
#include "datatypes/time_series/arguments.h"
#include "datatypes/time_series/replies.h"
#include "datatypes/time_series/rules.h"

namespace kvasir::ts {

namespace {

const Entry* read_series(const Call& call) {
  const Entry* const e = call.ks().lookup_read(call.db(), call.key(1));
  return require(call, e) == nullptr ? nullptr : e;
}

bool ts_get_command(const Call& call) {
  if (call.argc() > 3) return fail_arity(call);
  const Entry* const e = read_series(call);
  if (e == nullptr) return false;
  std::optional<Sample> open_bucket;
  if (call.argc() == 3) {
    if (!equals_nocase(call.arg(2), "latest")) return fail(call, "wrong 3rd argument");
    if (!check_source(call, *e)) return false;
    open_bucket = open_bucket_of(call.ks(), call.db(), *e);
  }
  reply_newest(call.reply(), as_series(e->collection()), open_bucket);
  return true;
}

struct RangeJob {
  RangeQuery query;
  RangeInput input;

  void operator()(Reply& reply) const {
    const Output::Mark mark = reply.begin_aggregate();
    int64_t rows = 0;
    input.run(query, [&](Time time, std::span<const double> values) {
      reply_row(reply, time, values);
      rows++;
      return !reply.muted;
    });
    reply.end_array(mark, rows);
  }
};

void answer_range(const Call& call, const Entry& e, size_t elements, RangeJob job) {
  if (!is_long_query(call, elements)) return job(call.reply());
  // Only a hold keeps an invalidation from overtaking the reply.
  if (call.client.tracking != nullptr) return search_in(call, e, elements, elements, std::move(job));
  switch (call.core.executor->request_query(call, "", UINT64_MAX)) {
    case Slicing::kWhole:
      return job(call.reply());
    case Slicing::kSliced:
      job.input.detach();
      return call.core.executor->start_query(call, {nullptr, std::move(job)});
    case Slicing::kQueued:
      // The handler will run again and repeat its lookup.
      call.ks().stats.hits--;
  }
}

template <bool kReverse>
bool ts_range_command(const Call& call) {
  const Entry* const e = read_series(call);
  RangeQuery query;
  query.reverse = kReverse;
  if (e == nullptr || !parse_range(call, call.argv.subspan(2), &query) ||
      (query.latest && !check_source(call, *e)))
    return false;
  RangeInput input(*e, query.reach(), query.latest ? open_bucket_of(call.ks(), call.db(), *e) : std::nullopt);
  RangeCost cost;
  cost.add(query, input);
  if (!cost.check(call.reply())) return false;
  answer_range(call, *e, cost.elements(), {std::move(query), std::move(input)});
  return true;
}

Reply& property(Reply& reply, const char* name) {
  reply.status(name);
  return reply;
}

void reply_rules(const Call& call, const Entry& e) {
  Reply& reply = call.reply();
  const Vector<Rule>& rules = as_series(e.collection()).rules;
  const auto is_shown = [&](const Rule& rule) {
    return is_linked(call, e, rule) && may_use(call, rule.destination.slice(), kKeyAccess);
  };
  begin_named_items(reply, std::ranges::count_if(rules, is_shown));
  for (const Rule& rule : rules) {
    if (!is_shown(rule)) continue;
    begin_named_item(reply, rule.destination.slice(), 3, 3);
    reply.integer(rule.buckets.duration);
    reply.status(name_of(rule.state.kind));
    reply.integer(rule.buckets.alignment);
  }
}

void reply_chunk(Reply& reply, Span span, int64_t samples, int64_t bytes) {
  reply.map(5);
  property(reply, "startTimestamp").integer(span.from);
  property(reply, "endTimestamp").integer(span.to);
  property(reply, "samples").integer(samples);
  property(reply, "size").integer(bytes);
  property(reply, "bytesPerSample")
      .real(samples == 0 ? 0 : static_cast<double>(bytes) / static_cast<double>(samples));
}

bool ts_info_command(const Call& call) {
  if (call.argc() > 3) return fail_arity(call);
  const Entry* const e = read_series(call);
  if (e == nullptr) return false;
  const Series& series = as_series(e->collection());
  const Samples& samples = series.samples;
  const bool debug = after(call.argv.subspan(2), "debug").has_value();
  const int64_t chunks = std::max<int64_t>(std::ssize(samples.chunks()), 1);  // as in a saved value
  Time first = 0;
  samples.scan(series.retained(), false, [&](Sample sample) {
    first = sample.time;
    return false;
  });
  Reply& reply = call.reply();
  reply.map(debug ? 16 : 14);
  property(reply, "totalSamples").integer(samples.count(series.retained()));
  property(reply, "memoryUsage").integer(kSeriesOps.bytes(e->collection(), 0));
  property(reply, "firstTimestamp").integer(first);
  property(reply, "lastTimestamp").integer(samples.empty() ? 0 : samples.last().time);
  property(reply, "retentionTime").integer(series.retention);
  property(reply, "chunkCount").integer(chunks);
  property(reply, "chunkSize").integer(samples.chunk_bytes);
  property(reply, "chunkType").status(samples.compressed ? "compressed" : "uncompressed");
  reply.status("duplicatePolicy");
  series.policy == Policy::kUnset ? reply.null() : reply.status(name_of(series.policy));
  reply_labels(property(reply, "labels"), series.labels);
  reply.status("sourceKey");
  const bool shows_source =
      rule_into(call, *e) != nullptr && may_use(call, series.source[0].slice(), kKeyAccess);
  shows_source ? reply.bulk(series.source[0].slice()) : reply.null();
  reply.status("rules");
  reply_rules(call, *e);
  property(reply, "ignoreMaxTimeDiff").integer(series.ignore_time);
  property(reply, "ignoreMaxValDiff").real(series.ignore_value);
  if (!debug) return true;
  property(reply, "keySelfName").bulk(e->key());
  property(reply, "Chunks").array(chunks);
  if (samples.empty()) reply_chunk(reply, {-1, -1}, 0, 0);
  for (const Chunk& chunk : samples.chunks())
    reply_chunk(reply, {chunk.first().time, chunk.last().time}, chunk.size(), chunk.allocated());
  return true;
}

}  // namespace

void register_read_commands(HandlerMap& map) {
  map["ts.get"] = handler<ts_get_command>;
  map["ts.range"] = handler<ts_range_command<false>>;
  map["ts.revrange"] = handler<ts_range_command<true>>;
  map["ts.info"] = handler<ts_info_command>;
}

}  // namespace kvasir::ts
