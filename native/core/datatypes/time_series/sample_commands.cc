// TS.ADD, TS.MADD, TS.INCRBY, TS.DECRBY and TS.DEL.
#include "datatypes/time_series/arguments.h"
#include "datatypes/time_series/rules.h"

namespace kvasir::ts {

namespace {

constexpr const char* kNotSeries = "the key is not a TSDB key";

bool parse_time(const Call& call, Slice word, Time* out) {
  *out = call.ks().now_ms;
  if (word != "*" && !parse_i64(word, out)) return fail(call, "invalid timestamp");
  return *out >= 0 || fail(call, "invalid timestamp, must be a nonnegative integer");
}

bool parse_sample(const Call& call, int key_arg, Sample* out) {
  if (!parse_value(call.arg(key_arg + 2), &out->value)) return fail(call, "invalid value");
  return parse_time(call, call.arg(key_arg + 1), &out->time);
}

// A series without a policy takes the parameter's for good, so that its replicas need not have the same
// parameter.
Policy policy_of(const Call& call, KeyWriter& key) {
  const Series& series = as_series(key.view());
  if (series.policy == Policy::kUnset) [[unlikely]] {
    parse_name(call.core.settings.time_series.duplicate_policy, &as_series(key.edit()).policy);
    key.changed_metadata();
    if (call.propagating())
      call.propagation().before(call.client.db,
                                {"TS.ALTER", key.name(), "DUPLICATE_POLICY", name_of(series.policy)});
  }
  return series.policy;
}

bool is_ignored(const Call& call, const Entry& e, Sample sample) {
  const Series& series = as_series(e.collection());
  if (series.samples.empty()) return false;
  const Sample last = series.samples.last();
  const bool is_near = sample.time >= last.time && sample.time - last.time <= series.ignore_time &&
                       std::abs(sample.value - last.value) <= series.ignore_value;
  if (!is_near || series.source.empty()) return is_near;
  settle_links(call, e);
  return rule_into(call, e) == nullptr;
}

// Replies, and returns whether the sample was stored.
bool add_sample(const Call& call, KeyWriter& key, Sample sample, Policy policy, const char* event) {
  const Series& series = as_series(key.view());
  if (!check_destinations(call, *key.entry())) return false;
  if (sample.time < series.horizon()) return fail(call, "Timestamp is older than retention");
  if (policy == Policy::kLast && is_ignored(call, *key.entry(), sample)) {
    call.reply().integer(series.samples.last().time);
    return false;
  }
  // Finding the old value decodes its chunk.
  const bool overwrites = policy == Policy::kLast && !std::isnan(sample.value);
  if (const std::optional<double> old = overwrites ? std::nullopt : series.samples.find(sample.time)) {
    const std::optional<double> kept = resolve_duplicate(policy, *old, sample.value);
    if (!kept)
      return fail(call,
                  "Error at upsert, update is not supported when DUPLICATE_POLICY is set to BLOCK "
                  "mode, or either current or new value is NaN and DUPLICATE_POLICY is MAX/MIN/SUM");
    sample.value = *kept;
  }
  const bool is_newest = series.samples.empty() || sample.time > series.samples.last().time;
  if (!as_series(key.edit()).put(sample)) {
    key.unchanged();
    return fail(call, "the series has reached its limit of 448 MB");
  }
  is_newest ? compact_appended(call, key) : compact_changed(call, key, sample.time);
  key.changed(kNotifyGeneric, event);
  call.reply().integer(sample.time);
  return true;
}

bool ts_add_command(const Call& call) {
  Sample sample{};
  if (!parse_sample(call, 1, &sample)) return false;
  KeyWriter key = write_key(call, 1);
  Policy policy = Policy::kUnset;
  if (key.exists() && series_in(key.entry()) == nullptr) return fail(call, kNotSeries);
  const bool is_new = !key.exists();
  if (is_new ? !create_for_sample(call, key, 4)
             : !parse_policy(call, call.argv.subspan(4), "on_duplicate", &policy))
    return false;
  if (policy == Policy::kUnset) policy = policy_of(call, key);
  if (!add_sample(call, key, sample, policy, "ts.add")) {
    call.propagation().suppress();
  } else if (call.propagating() && (is_new || call.arg(2) == "*")) {
    call.propagation().rewrite(
        {"TS.ADD", key.name(), std::to_string(sample.time), call.arg(3), "ON_DUPLICATE", name_of(policy)});
  }
  return true;
}

bool ts_madd_command(const Call& call) {
  if (call.argc() % 3 != 1) return fail_arity(call);
  const std::string now = std::to_string(call.ks().now_ms);
  std::vector<Slice> stored;
  call.reply().array(call.argc() / 3);
  for (int at = 1; at < call.argc(); at += 3) {
    Sample sample{};
    if (!parse_sample(call, at, &sample)) continue;
    KeyWriter key = write_key(call, at);
    if (series_in(key.entry()) == nullptr) {
      fail(call, kNotSeries);
    } else if (add_sample(call, key, sample, policy_of(call, key), "ts.add") && call.propagating()) {
      if (stored.empty()) stored.push_back(call.arg(0));
      for (const Slice word :
           {key.name(), call.arg(at + 1) == "*" ? Slice(now) : call.arg(at + 1), call.arg(at + 2)})
        stored.push_back(word);
    }
  }
  stored.empty() ? call.propagation().suppress() : call.propagation().rewrite(stored);
  return true;
}

template <int kSign>
bool ts_increment_command(const Call& call) {
  KeyWriter key = write_key(call, 1);
  if (key.exists() && require(call, key.entry()) == nullptr) return false;
  double amount = 0;
  if (!parse_double(call.arg(2), &amount)) return fail(call, "invalid increase/decrease value");
  Time time = call.ks().now_ms;
  const auto given = after(call.argv.subspan(3), "timestamp");
  if (given && !parse_time(call, given->empty() ? "" : given->front(), &time)) return false;
  // The AOFs of Redis and of its replicas up to 0.6.0 lack the time. That of loading would be later than the
  // samples which follow in the file.
  if (call.execution.origin == Origin::kFile && (!given || given->front() == "*")) time = 0;
  if (!key.exists() && !create_for_sample(call, key, 3)) return false;
  const Samples& samples = as_series(key.view()).samples;
  const Sample last = samples.empty() ? Sample{0, 0} : samples.last();
  // The increment has succeeded on a server with another clock, so it must count here too.
  if (is_replayed(call)) time = std::max(time, last.time);
  if (time < last.time)
    return fail_bare(call, "timestamp must be equal to or higher than the maximum existing timestamp");
  if (std::isnan(last.value)) return fail(call, "cannot increment/decrement NaN value");
  if (!add_sample(call, key, {time, last.value + kSign * amount}, Policy::kLast,
                  kSign > 0 ? "ts.incrby" : "ts.decrby")) {
    call.propagation().suppress();
  } else if (call.propagating()) {
    call.propagation().rewrite(
        {kSign > 0 ? "TS.INCRBY" : "TS.DECRBY", key.name(), call.arg(2), "TIMESTAMP", std::to_string(time)});
  }
  return true;
}

bool ts_del_command(const Call& call) {
  Span span;
  if (!parse_span(call, call.argv.subspan(2), &span)) return false;
  KeyWriter key = write_key(call, 1);
  const Series* const series = require(call, key.entry());
  if (series == nullptr || !check_destinations(call, *key.entry())) return false;
  settle_links(call, *key.entry());
  for (const Rule& rule : series->rules) {
    if (rule.buckets.around(span.from).from < series->horizon() && is_linked(call, *key.entry(), rule))
      return fail(call,
                  "When a series has compactions, deleting samples or compaction buckets beyond the series "
                  "retention period is not possible");
  }
  const size_t erased = as_series(key.edit()).erase(span);
  // As in Redis, the buckets of the span are computed again even if it had no samples.
  const bool compacts = !series->rules.empty() && span.from <= span.to;
  if (compacts) compact_erased(call, key, span);
  key.changed(kNotifyGeneric, "ts.del", erased > 0 || compacts ? 1 : 0);
  call.reply().integer(static_cast<int64_t>(erased));
  return true;
}

}  // namespace

void register_sample_commands(HandlerMap& map) {
  map["ts.add"] = handler<ts_add_command>;
  map["ts.madd"] = handler<ts_madd_command>;
  map["ts.incrby"] = handler<ts_increment_command<1>>;
  map["ts.decrby"] = handler<ts_increment_command<-1>>;
  map["ts.del"] = handler<ts_del_command>;
}

}  // namespace kvasir::ts
