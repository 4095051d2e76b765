// The queries by label: TS.QUERYINDEX, TS.MGET, TS.MRANGE and TS.MREVRANGE.
#include <map>

#include "datatypes/time_series/arguments.h"
#include "datatypes/time_series/replies.h"
#include "datatypes/time_series/rules.h"

namespace kvasir::ts {

namespace {

struct ShownLabels {
  bool all = false;
  std::vector<std::string> selected;
};

struct Grouping {
  Text label;
  Aggregator reducer = Aggregator::kSum;
  RangeQuery result;  // has the direction and the limit of the reduced rows
};

// The words up to the next option.
Words operands(Words words) {
  for (const Slice keyword : {"filter", "groupby", "reduce", "withlabels", "aggregation", "count",
                              "filter_by_ts", "filter_by_value", "align", "latest"})
    words = before(words, keyword);
  return words;
}

bool parse_shown_labels(const Call& call, ShownLabels* out) {
  constexpr size_t kMaxSelected = 50;
  out->all = after(call.argv, "withlabels").has_value();
  const auto rest = after(call.argv, "selected_labels");
  if (!rest) return true;
  if (out->all) return fail(call, "cannot accept WITHLABELS and SELECT_LABELS together");
  const Words names = operands(*rest);
  if (names.size() > kMaxSelected) return fail(call, "reached max size for SELECT_LABELS");
  for (const Slice name : names) out->selected.push_back(name.str());
  return !names.empty() || fail(call, "SELECT_LABELS should have at least 1 parameter");
}

// `words` follow GROUPBY.
bool parse_grouping(const Call& call, Words words, const RangeQuery& query, Grouping* out) {
  using enum Aggregator;
  if (words.size() != 3 || !equals_nocase(words[1], "reduce")) return fail_arity(call);
  out->label = Text(words[0]);
  if (!parse_name(words[2], &out->reducer) || out->reducer == kFirst || out->reducer == kLast ||
      out->reducer == kTwa)
    return fail(call, "Invalid reducer type");
  return query.width() == 1 || fail(call, "GROUPBY is not allowed when multiple aggregators are specified");
}

bool select_series(const Call& call, Words words, std::vector<const Entry*>* out) {
  if (call.ks().clustered()) {
    call.reply().error("ERR '" + call.command.fullname + "' is not supported in cluster mode");
    return false;
  }
  std::vector<Matcher> matchers;
  if (!parse_matchers(call, words, &matchers)) return false;
  *out = find_series(call.ks(), call.db(), matchers);
  return true;
}

// Counts an access to each series, for eviction. It fails if the user may not read one, because a result
// without that series would look complete.
bool access_all(const Call& call, std::span<const Entry* const> entries) {
  const auto denied =
      std::ranges::find_if(entries, [&](const Entry* e) { return !may_use(call, e->key(), kKeyAccess); });
  if (denied == entries.end()) {
    for (const Entry* e : entries)
      call.ks().lookup_read(call.db(), call.ks().ref(e->key()), Keyspace::kNoStats | Keyspace::kNoExpire);
    return true;
  }
  log_denied_key(call, (*denied)->key());
  call.reply().error(
      "NOPERM TSDB: current user doesn't have read permission to one or more keys that match the specified "
      "filter");
  return false;
}

void reply_shown_labels(Reply& reply, const ShownLabels& shown, const Labels& labels) {
  if (shown.all) return reply_labels(reply, labels);
  begin_named_items(reply, shown.selected.size());
  for (const std::string& name : shown.selected) {
    const Text* const value = find_label(labels, name);
    reply_label(reply, name, value == nullptr ? std::nullopt : std::optional(value->slice()));
  }
}

std::string lower_name(Aggregator kind) {
  std::string name = name_of(kind);
  for (char& c : name) c = ascii_lower(c);
  return name;
}

void begin_titled_list(Reply& reply, Slice title, size_t count) {
  reply.map(1);
  reply.bulk(title);
  reply.array(static_cast<int64_t>(count));
}

// A sliced reply needs the length of an inner array beforehand, so its rows are collected first, as one
// Sample for each value. They count against the client's output limit, together with `held` others.
RowSink collect_into(Vector<Sample>* cells, Reply& reply, size_t held = 0) {
  return [cells, &reply, held](Time time, std::span<const double> values) {
    if (cells->size() + values.size() > cells->capacity())
      reply.charge((held + 2 * cells->size()) * sizeof(Sample));
    for (const double v : values) cells->push_back({time, v});
    return !reply.muted;
  };
}

void reply_collected(Reply& reply, const Vector<Sample>& cells, size_t width) {
  reply.array(static_cast<int64_t>(cells.size() / width));
  std::vector<double> row(width);
  YieldPoints points;
  for (size_t at = 0; at < cells.size(); at += width) {
    for (size_t i = 0; i < width; i++) row[i] = cells[at + i].value;
    reply_row(reply, cells[at].time, row);
    points.pass();
  }
  points.check();
}

void write_each(Reply& reply, const RangeQuery& query, std::span<const RangeInput> inputs,
                const ShownLabels& shown) {
  begin_named_items(reply, inputs.size());
  Vector<Sample> cells;
  for (const RangeInput& input : inputs) {
    begin_named_item(reply, input.key(), 2, 3);
    reply_shown_labels(reply, shown, input.series().labels);
    if (reply.resp != 2) {
      begin_titled_list(reply, "aggregators", query.aggregators.size());
      for (const Aggregator kind : query.aggregators) reply.bulk(lower_name(kind));
    }
    cells.clear();
    input.run(query, collect_into(&cells, reply));
    reply_collected(reply, cells, query.width());
  }
}

void begin_group(Reply& reply, const ShownLabels& shown, const Grouping& grouping, Slice value,
                 std::span<const RangeInput* const> members) {
  begin_named_item(reply, grouping.label.slice().str() + '=' + value.str(), 2, 4);
  Labels labels = {{grouping.label, Text(value)}};
  if (reply.resp == 2 || !shown.all) {
    Text keys;
    for (const RangeInput* member : members) keys.append(member->key().view()).push_back(',');
    keys.pop_back();
    labels.push_back({Text("__reducer__"), Text(lower_name(grouping.reducer))});
    labels.push_back({Text("__source__"), std::move(keys)});
  }
  reply_shown_labels(reply, shown, labels);
  if (reply.resp == 2) return;
  begin_titled_list(reply, "reducers", 1);
  reply.bulk(lower_name(grouping.reducer));
  begin_titled_list(reply, "sources", members.size());
  for (const RangeInput* member : members) reply.bulk(member->key());
}

void write_groups(Reply& reply, const RangeQuery& query, std::span<const RangeInput> inputs,
                  const ShownLabels& shown, const Grouping& grouping) {
  std::map<std::string_view, std::vector<const RangeInput*>> groups;
  for (const RangeInput& input : inputs) {
    if (const Text* value = find_label(input.series().labels, grouping.label.slice()))
      groups[*value].push_back(&input);
  }
  begin_named_items(reply, groups.size());
  for (const auto& [value, members] : groups) {
    begin_group(reply, shown, grouping, value, members);
    std::vector<Vector<Sample>> lists;
    size_t held = 0;
    for (const RangeInput* member : members) {
      member->run(query, collect_into(&lists.emplace_back(), reply, held));
      if (query.reverse != grouping.result.reverse) std::ranges::reverse(lists.back());
      held += lists.back().size();
    }
    Vector<Sample> cells;
    reduce(grouping.result, lists, grouping.reducer, collect_into(&cells, reply, held));
    reply_collected(reply, cells, 1);
  }
}

bool depends_on_direction(Aggregator kind) { return kind == Aggregator::kFirst || kind == Aggregator::kLast; }

bool ts_queryindex_command(const Call& call) {
  std::vector<const Entry*> entries;
  if (!select_series(call, call.argv.subspan(1), &entries)) return false;
  std::erase_if(entries, [&](const Entry* e) { return !may_use(call, e->key(), kKeyAccess); });
  call.reply().set(std::ssize(entries));
  for (const Entry* e : entries) call.reply().bulk(e->key());
  return true;
}

bool ts_mget_command(const Call& call) {
  const auto filter = after(call.argv, "filter");
  if (!filter) return fail_arity(call);
  ShownLabels shown;
  std::vector<const Entry*> entries;
  if (!parse_shown_labels(call, &shown) || !select_series(call, *filter, &entries) ||
      !access_all(call, entries))
    return false;
  std::vector<std::optional<Sample>> open_buckets(entries.size());
  if (after(call.argv, "latest")) {
    for (size_t i = 0; i < entries.size(); i++) {
      if (!find_open_bucket(call, *entries[i], &open_buckets[i])) return false;
    }
  }
  Reply& reply = call.reply();
  begin_named_items(reply, entries.size());
  for (size_t i = 0; i < entries.size(); i++) {
    const Series& series = as_series(entries[i]->collection());
    begin_named_item(reply, entries[i]->key(), 2, 2);
    reply_shown_labels(reply, shown, series.labels);
    reply_newest(reply, series, open_buckets[i]);
  }
  return true;
}

template <bool kReverse>
bool ts_mrange_command(const Call& call) {
  RangeQuery query;
  query.reverse = kReverse;
  if (!parse_range(call, call.argv.subspan(1), &query)) return false;
  const auto filter = after(call.argv, "filter"), group = after(call.argv, "groupby");
  if (!filter) return fail(call, "missing FILTER argument");
  ShownLabels shown;
  if (!parse_shown_labels(call, &shown)) return false;
  if (group && group->size() > filter->size()) return fail(call, "GROUPBY should always come after filter");
  const Words matchers = before(*filter, "groupby");
  if (matchers.empty()) return fail(call, "missing labels for filter argument");
  std::vector<const Entry*> entries;
  Grouping grouping;
  if (!select_series(call, matchers, &entries) ||
      (group && !parse_grouping(call, *group, query, &grouping)) || !access_all(call, entries))
    return false;
  grouping.result.reverse = kReverse;
  grouping.result.limit = query.limit;
  // Within groups, `first` and `last` follow the order of time in both directions.
  if (kReverse && group && std::ranges::any_of(query.aggregators, depends_on_direction)) {
    query.reverse = false;
    query.limit = SIZE_MAX;
  }
  return answer_range(call, entries, std::move(query),
                      [shown, grouping, is_grouped = group.has_value()](Reply& reply, const RangeQuery& range,
                                                                        std::span<const RangeInput> inputs) {
                        is_grouped ? write_groups(reply, range, inputs, shown, grouping)
                                   : write_each(reply, range, inputs, shown);
                      });
}

}  // namespace

void register_query_commands(HandlerMap& map) {
  map["ts.queryindex"] = handler<ts_queryindex_command>;
  map["ts.mget"] = handler<ts_mget_command>;
  map["ts.mrange"] = handler<ts_mrange_command<false>>;
  map["ts.mrevrange"] = handler<ts_mrange_command<true>>;
}

}  // namespace kvasir::ts
