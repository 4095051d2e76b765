// The queries by label: TS.QUERYINDEX, TS.MGET, TS.MRANGE and TS.MREVRANGE.
#include <map>

#include "datatypes/time_series/arguments.h"
#include "datatypes/time_series/selection.h"
#include "types/time_series/reduction.h"

namespace kvasir::ts {

namespace {

struct ShownLabels {
  bool all = false;
  std::vector<std::string> selected;
};

struct Grouping {
  Text label;
  Aggregator reducer = Aggregator::kSum;
};

struct MultiRange {
  RangeQuery query;
  ShownLabels shown;
  std::optional<Grouping> grouping;
  bool excludes_empty = false;
};

// Looking up a series and testing its labels takes about as long as replying with this many elements.
constexpr size_t kElementsPerSeries = 4;

// The words up to the next option.
Words operands(Words words) {
  for (const Slice keyword : {"filter", "groupby", "reduce", "withlabels", "aggregation", "count",
                              "filter_by_ts", "filter_by_value", "align", "latest", "excludeempty"})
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

bool parse_filter(const Call& call, Words words, std::vector<Matcher>* out) {
  if (!call.ks().clustered() || call.ks().whole.contains(call.client.db))
    return parse_matchers(call, words, out);
  call.reply().error("ERR '" + call.command.fullname + "' is not supported in cluster mode");
  return false;
}

RangeCost cost_of(Selection& selection, const RangeQuery& query) {
  RangeCost cost;
  YieldPoints points;
  for (size_t i = 0; i < selection.size(); i++, points.pass()) {
    if (const auto input = selection.peek(i)) cost.add(query, *input);
  }
  return cost;
}

// Calls `write` now, or in slices if the query is long, so it must capture by value.
bool answer_selection(const Call& call, std::vector<Matcher> matchers, Selection::Needs needs,
                      const RangeQuery* range, const std::function<void(Reply&, Selection&)>& write) {
  const auto selection = std::make_shared<Selection>(call, std::move(matchers), needs);
  if (!selection->check_permissions(call)) return false;
  const bool is_long = is_long_query(call, selection->size() * kElementsPerSeries) ||
                       (range != nullptr && is_long_query(call, cost_of(*selection, *range).elements()));
  const Slicing how = is_long ? call.core.executor->request_query(call, "", UINT64_MAX) : Slicing::kWhole;
  if (how == Slicing::kWhole) write(call.reply(), *selection);
  if (how == Slicing::kSliced)
    call.core.executor->start_query(
        call, {selection, [selection, write](Reply& reply) { write(reply, *selection); }});
  return true;
}

// Calls write(RangeInput&) for each series, and returns how often that has returned true.
template <class Write>
int64_t write_selected(const Reply& reply, Selection& selection, const Write& write) {
  int64_t count = 0;
  YieldPoints points;
  for (size_t i = 0; i < selection.size() && !reply.muted; i++, points.pass()) {
    if (auto input = selection.take(i); input && write(*input)) count++;
  }
  return count;
}

// As write_selected(), for a whole reply of named items.
template <class Write>
void write_named(Reply& reply, Selection& selection, const Write& write) {
  const Output::Mark mark = reply.begin_aggregate();
  const int64_t count = write_selected(reply, selection, write);
  reply.resp == 2 ? reply.end_array(mark, count) : reply.end_map(mark, count);
}

void run_selected(RangeInput& input, const RangeQuery& query, const RowSink& sink) {
  if (TimeSlice::current() != nullptr) input.detach();
  input.run(query, sink);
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
// Sample for each value. They count against the client's output limit.
RowSink collect_into(Vector<Sample>* cells, Reply& reply) {
  return [cells, &reply](Time time, std::span<const double> values) {
    if (cells->size() + values.size() > cells->capacity()) reply.charge(2 * cells->size() * sizeof(Sample));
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

void write_each(Reply& reply, Selection& selection, const MultiRange& request) {
  const RangeQuery& query = request.query;
  Vector<Sample> cells;
  write_named(reply, selection, [&](RangeInput& input) {
    cells.clear();
    run_selected(input, query, collect_into(&cells, reply));
    if (cells.empty() && request.excludes_empty) return false;
    begin_named_item(reply, input.key(), 2, 3);
    reply_shown_labels(reply, request.shown, input.series().labels);
    if (reply.resp != 2) {
      begin_titled_list(reply, "aggregators", query.aggregators.size());
      for (const Aggregator kind : query.aggregators) reply.bulk(lower_name(kind));
    }
    reply_collected(reply, cells, query.width());
    return true;
  });
}

void begin_group(Reply& reply, const ShownLabels& shown, const Grouping& grouping, Slice value,
                 const Selection& selection, std::span<const size_t> members) {
  begin_named_item(reply, grouping.label.slice().str() + '=' + value.str(), 2, 4);
  Labels labels = {{grouping.label, Text(value)}};
  if (shown.all ? reply.resp == 2 : !shown.selected.empty()) {
    Text keys;
    for (const size_t member : members) keys.append(selection.key(member).view()).push_back(',');
    keys.pop_back();
    labels.push_back({Text("__reducer__"), Text(lower_name(grouping.reducer))});
    labels.push_back({Text("__source__"), std::move(keys)});
  }
  reply_shown_labels(reply, shown, labels);
  if (reply.resp == 2) return;
  begin_titled_list(reply, "reducers", 1);
  reply.bulk(lower_name(grouping.reducer));
  begin_titled_list(reply, "sources", members.size());
  for (const size_t member : members) reply.bulk(selection.key(member));
}

// The rows count against the client's output limit while they are folded.
void write_reduced(Reply& reply, const RangeQuery& query, Aggregator reducer, Selection& selection,
                   std::span<const size_t> members) {
  constexpr size_t kChargeStep = size_t{64} << 10;
  Reduction reduction(query, reducer);
  size_t charged = 0;
  const RowSink fold = [&](Time time, std::span<const double> values) {
    reduction.add({time, values[0]});
    if (reduction.bytes() > charged + kChargeStep) {
      charged = reduction.bytes();
      reply.charge(charged);
    }
    return !reply.muted;
  };
  YieldPoints points;
  for (size_t i = 0; i < members.size() && !reply.muted; i++, points.pass()) {
    if (auto input = selection.take(members[i])) run_selected(*input, query, fold);
  }
  const size_t rows = reduction.finish();
  reply.array(static_cast<int64_t>(rows));
  for (size_t i = 0; i < rows && !reply.muted; i++, points.pass()) {
    const Sample row = reduction.take();
    reply_row(reply, row.time, {&row.value, 1});
  }
}

void write_groups(Reply& reply, Selection& selection, const MultiRange& request, const Grouping& grouping) {
  std::map<Text, Vector<size_t>> groups;
  YieldPoints points;
  for (size_t i = 0; i < selection.size(); i++, points.pass()) {
    const auto input = selection.peek(i);
    const Text* const value = input ? find_label(input->series().labels, grouping.label.slice()) : nullptr;
    if (value != nullptr) groups[*value].push_back(i);
  }
  begin_named_items(reply, groups.size());
  for (auto group = groups.begin(); group != groups.end(); group = groups.erase(group), points.pass()) {
    begin_group(reply, request.shown, grouping, group->first.slice(), selection, group->second);
    write_reduced(reply, request.query, grouping.reducer, selection, group->second);
  }
}

void write_selected_keys(Reply& reply, Selection& selection) {
  const Output::Mark mark = reply.begin_aggregate();
  const int64_t count = write_selected(reply, selection, [&](const RangeInput& input) {
    reply.bulk(input.key());
    return true;
  });
  reply.end_set(mark, count);
}

bool ts_queryindex_command(const Call& call) {
  std::vector<Matcher> matchers;
  return parse_filter(call, call.argv.subspan(1), &matchers) &&
         answer_selection(call, std::move(matchers), {.is_access = false}, nullptr, write_selected_keys);
}

bool ts_mget_command(const Call& call) {
  const auto filter = after(call.argv, "filter");
  if (!filter) return fail_arity(call);
  ShownLabels shown;
  std::vector<Matcher> matchers;
  if (!parse_shown_labels(call, &shown) || !parse_filter(call, *filter, &matchers)) return false;
  const auto write = [shown](Reply& reply, Selection& selection) {
    write_named(reply, selection, [&](const RangeInput& input) {
      begin_named_item(reply, input.key(), 2, 2);
      reply_shown_labels(reply, shown, input.series().labels);
      reply_newest(reply, input.series(), std::nullopt);
      return true;
    });
  };
  const Selection::Needs needs{.newest = true, .latest = after(call.argv, "latest").has_value()};
  return answer_selection(call, std::move(matchers), needs, nullptr, write);
}

template <bool kReverse>
bool ts_mrange_command(const Call& call) {
  MultiRange request;
  RangeQuery& query = request.query;
  query.reverse = kReverse;
  if (!parse_range(call, call.argv.subspan(1), &query)) return false;
  const auto filter = after(call.argv, "filter"), group = after(call.argv, "groupby");
  if (!filter) return fail(call, "missing FILTER argument");
  if (!parse_shown_labels(call, &request.shown)) return false;
  if (group && group->size() > filter->size()) return fail(call, "GROUPBY should always come after filter");
  request.excludes_empty = after(before(call.argv, "groupby"), "excludeempty").has_value();
  if (request.excludes_empty && group) return fail(call, "EXCLUDEEMPTY is not allowed with GROUPBY");
  Words words = before(*filter, "groupby");
  if (!words.empty() && equals_nocase(words.back(), "excludeempty")) words = words.first(words.size() - 1);
  if (words.empty()) return fail(call, "missing labels for filter argument");
  std::vector<Matcher> matchers;
  if (!parse_filter(call, words, &matchers) ||
      (group && !parse_grouping(call, *group, query, &request.grouping.emplace())))
    return false;
  const auto write = [request](Reply& reply, Selection& selection) {
    if (request.query.reports_empty && !cost_of(selection, request.query).check(reply)) return;
    request.grouping ? write_groups(reply, selection, request, *request.grouping)
                     : write_each(reply, selection, request);
  };
  return answer_selection(call, std::move(matchers), {.reach = query.reach(), .latest = query.latest}, &query,
                          write);
}

}  // namespace

void register_query_commands(HandlerMap& map) {
  map["ts.queryindex"] = handler<ts_queryindex_command>;
  map["ts.mget"] = handler<ts_mget_command>;
  map["ts.mrange"] = handler<ts_mrange_command<false>>;
  map["ts.mrevrange"] = handler<ts_mrange_command<true>>;
}

}  // namespace kvasir::ts
