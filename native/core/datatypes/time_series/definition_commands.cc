// TS.CREATE, TS.ALTER, TS.CREATERULE and TS.DELETERULE, and the creation of a series by its first sample.
#include <charconv>

#include "datatypes/time_series/arguments.h"
#include "datatypes/time_series/rules.h"

namespace kvasir::ts {

namespace {

Series default_series(const TimeSeriesSettings& settings) {
  Series series;
  series.retention = settings.retention;
  series.samples.chunk_bytes = static_cast<uint32_t>(settings.chunk_bytes / 8 * 8);
  series.ignore_time = settings.ignore_time;
  parse_double(settings.ignore_value, &series.ignore_value);
  parse_name(settings.duplicate_policy, &series.policy);
  return series;
}

// Names every option, so that a replica's parameters have no effect.
void propagate_new_series(const Call& call, Slice key, const Series& series) {
  const std::string retention = std::to_string(series.retention),
                    chunk_bytes = std::to_string(series.samples.chunk_bytes),
                    ignore_time = std::to_string(series.ignore_time);
  char digits[kDoubleChars];
  const Slice ignore_value(digits, format_double(digits, series.ignore_value));
  const Slice encoding = series.samples.compressed ? "COMPRESSED" : "UNCOMPRESSED";
  std::vector<Slice> argv = {"TS.CREATE",        key,
                             "RETENTION",        retention,
                             "CHUNK_SIZE",       chunk_bytes,
                             "ENCODING",         encoding,
                             "DUPLICATE_POLICY", name_of(series.policy),
                             "IGNORE",           ignore_time,
                             ignore_value,       "LABELS"};
  for (const Label& label : series.labels) {
    argv.push_back(label.name.slice());
    argv.push_back(label.value.slice());
  }
  call.propagation().before(call.client.db, argv);
}

void store_series(const Call& call, KeyWriter& key, Series series) {
  if (call.propagating()) propagate_new_series(call, key.name(), series);
  key.create(kSeries, {Encoding::kRaw, new Series(std::move(series))});
  key.changed_without_event();
}

void link_series(KeyWriter& source, KeyWriter& destination, Rule rule) {
  as_series(source.edit()).rules.push_back(std::move(rule));
  as_series(destination.edit()).source.assign(1, Text(source.name()));
  source.changed_without_event();
  destination.changed_uncounted();
}

// A number with the unit m (milliseconds), s, M (minutes), h or d.
Time duration_of(std::string_view text) {
  constexpr Time kUnits[] = {1000, 60'000, 3'600'000, 86'400'000};
  Time count = 0;
  std::from_chars(text.data(), text.data() + text.size(), count);
  return text.back() == 'm' ? count : count * kUnits[std::string_view("smhd").find(ascii_lower(text.back()))];
}

struct DefaultRule {
  Rule rule;
  Time retention;
};

// Each rule of ts-compaction-policy is aggregator:duration:retention[:alignment].
std::vector<DefaultRule> default_rules(std::string_view policy, Slice key) {
  std::vector<DefaultRule> rules;
  for (const std::string_view text : split(policy, ';')) {
    const std::vector<std::string_view> fields = split(text, ':');
    Aggregator kind = Aggregator::kMin;
    if (!parse_name(fields[0], &kind)) continue;
    const Buckets buckets{duration_of(fields[1]), fields.size() > 3 ? duration_of(fields[3]) : 0};
    std::string name = key.str() + '_' + name_of(kind) + '_' + std::to_string(buckets.duration);
    if (buckets.alignment != 0) name += '_' + std::to_string(buckets.alignment);
    rules.push_back({{Text(name), buckets, Accumulator(kind)}, duration_of(fields[2])});
  }
  return rules;
}

void create_destination(const Call& call, KeyWriter& source, const DefaultRule& wanted) {
  const Rule& rule = wanted.rule;
  KeyWriter key = write_key(call, call.ks().ref(call.client.db, rule.destination.slice()));
  if (key.exists()) return;
  const TimeSeriesSettings& settings = call.core.settings.time_series;
  const std::string duration = std::to_string(rule.buckets.duration);
  Series series = default_series(settings);
  series.retention = wanted.retention;
  series.ignore_time = 0;
  series.ignore_value = 0;
  series.samples.compressed = settings.encoding == "compressed";
  series.labels = as_series(source.view()).labels;
  series.labels.push_back({Text("aggregation"), Text(name_of(rule.state.kind))});
  series.labels.push_back({Text("time_bucket"), Text(duration)});
  store_series(call, key, std::move(series));
  link_series(source, key, rule);
  if (call.propagating())
    call.propagation().before(
        call.client.db, {"TS.CREATERULE", source.name(), key.name(), "AGGREGATION", name_of(rule.state.kind),
                         duration, std::to_string(rule.buckets.alignment)});
}

bool ts_create_command(const Call& call) {
  Series series = default_series(call.core.settings.time_series);
  if (!parse_options(call, call.argv.subspan(2), &series)) return false;
  KeyWriter key = write_key(call, 1);
  if (key.exists()) return fail(call, "key already exists");
  store_series(call, key, std::move(series));
  key.add_event(kNotifyGeneric, "ts.create");
  call.propagation().suppress();
  return reply_ok(call);
}

bool ts_alter_command(const Call& call) {
  const Words words = call.argv.subspan(2);
  Series given;
  if (!parse_options(call, words, &given)) return false;
  KeyWriter key = write_key(call, 1);
  if (require(call, key.entry()) == nullptr) return false;
  Series& series = as_series(key.edit());
  if (after(words, "retention")) series.set_retention(given.retention);
  if (after(words, "chunk_size")) series.samples.chunk_bytes = given.samples.chunk_bytes;
  if (after(words, "duplicate_policy")) series.policy = given.policy;
  if (after(words, "ignore")) {
    series.ignore_time = given.ignore_time;
    series.ignore_value = given.ignore_value;
  }
  if (after(words, "labels")) {
    call.db().value_index()->remove(*key.entry());
    series.labels = std::move(given.labels);
    call.db().value_index()->add(*key.entry());
  }
  key.changed(kNotifyGeneric, "ts.alter");
  return reply_ok(call);
}

bool parse_rule(const Call& call, RangeQuery* out) {
  if (call.argc() > 7 || !equals_nocase(call.arg(3), "aggregation")) return fail_arity(call);
  if (!parse_aggregation(call, call.argv.subspan(4), out)) return false;
  if (call.argc() == 7 && (!parse_i64(call.arg(6), &out->buckets.alignment) || out->buckets.alignment < 0))
    return fail(call, "Couldn't parse alignTimestamp");
  return out->aggregators.size() == 1 || fail(call, "CREATERULE requires exactly one aggregation type");
}

size_t count_linked_rules(const Call& call, const Entry& e) {
  return std::ranges::count_if(as_series(e.collection()).rules,
                               [&](const Rule& rule) { return is_linked(call, e, rule); });
}

bool ts_createrule_command(const Call& call) {
  RangeQuery given;
  if (!parse_rule(call, &given)) return false;
  if (call.arg(1) == call.arg(2)) return fail(call, "the source key and destination key should be different");
  for (const int arg : {1, 2}) {
    const KeyWriter key = write_key(call, arg);
    if (series_in(key.entry()) != nullptr) settle_links(call, *key.entry());
  }
  KeyWriter source = write_key(call, 1), destination = write_key(call, 2);
  if (require(call, source.entry()) == nullptr) return false;
  // Redis drops the rules of copied keys. A replayed command replaces those that were kept here.
  const bool is_checked = !is_replayed(call);
  if (is_checked && rule_into(call, *source.entry()) != nullptr)
    return fail(call, "the source key already has a source rule");
  if (require(call, destination.entry()) == nullptr) return false;
  if (is_checked && count_linked_rules(call, *destination.entry()) > 0)
    return fail(call, "the destination key already has a dst rule");
  if (is_checked && rule_into(call, *destination.entry()) != nullptr)
    return fail(call, "the destination key already has a src rule");
  if (count_linked_rules(call, *source.entry()) >= Series::kMaxRules)
    return fail(call, "the source key has too many rules");
  as_series(destination.edit()).source.clear();
  discard_unlinked_rules(call, source);
  as_series(source.edit()).source.clear();
  as_series(destination.edit()).rules.clear();
  link_series(source, destination,
              {Text(destination.name()), given.buckets, Accumulator(given.aggregators[0])});
  source.add_event(kNotifyGeneric, "ts.createrule:src");
  source.finish();
  destination.add_event(kNotifyGeneric, "ts.createrule:dest");
  return reply_ok(call);
}

// A node's file may be from its time as a standalone server, whose rules could join any two keys.
bool may_replay_across_slots(const Call& call) {
  return call.execution.origin == Origin::kFile && call.ks().clustered();
}

bool ts_deleterule_command(const Call& call) {
  KeyWriter source = write_key(call, 1);
  const Series* const series = require(call, source.entry());
  if (series == nullptr) return false;
  const Rule* const rule = series->rule_for(call.arg(2));
  if (!may_replay_across_slots(call) && (rule == nullptr || !is_linked(call, *source.entry(), *rule)))
    return fail(call, "compaction rule does not exist");
  std::erase_if(as_series(source.edit()).rules,
                [&](const Rule& one) { return one.destination.slice() == call.arg(2); });
  source.changed(kNotifyGeneric, "ts.deleterule:src");
  source.finish();
  KeyWriter destination = write_key(call, 2);
  if (require(call, destination.entry()) == nullptr) return false;
  as_series(destination.edit()).source.clear();
  destination.changed(kNotifyGeneric, "ts.deleterule:dest");
  return reply_ok(call);
}

}  // namespace

bool create_for_sample(const Call& call, KeyWriter& key, int from) {
  const TimeSeriesSettings& settings = call.core.settings.time_series;
  Series series = default_series(settings);
  if (!parse_options(call, call.argv.subspan(from), &series)) return false;
  const std::vector<DefaultRule> rules = default_rules(settings.compaction_policy, key.name());
  if (rules.size() > Series::kMaxRules) return fail(call, "ts-compaction-policy has too many rules");
  for (const DefaultRule& wanted : rules) {
    const Slice name = wanted.rule.destination.slice();
    if (!may_replay_across_slots(call) &&
        call.ks().ref(call.client.db, name).slot != call.ks().ref(call.client.db, key.name()).slot)
      return fail(call, "in a cluster, ts-compaction-policy needs a key with a hash tag");
    if (!check_linked_key(call, name, kKeyInsert)) return false;
  }
  store_series(call, key, std::move(series));
  for (const DefaultRule& wanted : rules) create_destination(call, key, wanted);
  return true;
}

void register_definition_commands(HandlerMap& map) {
  map["ts.create"] = handler<ts_create_command>;
  map["ts.alter"] = handler<ts_alter_command>;
  map["ts.createrule"] = handler<ts_createrule_command>;
  map["ts.deleterule"] = handler<ts_deleterule_command>;
}

}  // namespace kvasir::ts
