#include <algorithm>

#include "search/aggregate/aggregation.h"
#include "search/limits.h"

namespace kvasir::search {

namespace {

constexpr size_t kDefaultSortedRows = 10, kMaxSampleSize = 1000;

struct ReducerName {
  const char* name;
  Reducer::Kind kind;
};
constexpr ReducerName kReducerNames[] = {{"COUNT", Reducer::Kind::kCount},
                                         {"COUNT_DISTINCT", Reducer::Kind::kCountDistinct},
                                         {"COUNT_DISTINCTISH", Reducer::Kind::kCountDistinct},
                                         {"SUM", Reducer::Kind::kSum},
                                         {"MIN", Reducer::Kind::kMin},
                                         {"MAX", Reducer::Kind::kMax},
                                         {"AVG", Reducer::Kind::kAverage},
                                         {"STDDEV", Reducer::Kind::kDeviation},
                                         {"QUANTILE", Reducer::Kind::kQuantile},
                                         {"TOLIST", Reducer::Kind::kList},
                                         {"FIRST_VALUE", Reducer::Kind::kFirstValue},
                                         {"RANDOM_SAMPLE", Reducer::Kind::kSample}};

std::string property_name(Slice property) {
  if (property.size > kMaxQueryBytes) fail("The name `" + excerpt(property) + "` is too long");
  return std::string(property.view().substr(property.view().starts_with('@') ? 1 : 0));
}

template <class... Kinds>
bool is_step(const Step& step) {
  return (std::holds_alternative<Kinds>(step) || ...);
}

bool accept_descending(Arguments& args) { return !args.accept("ASC") && args.accept("DESC"); }

}  // namespace

AggregationParser::AggregationParser(const Schema& schema, const Query& query, bool with_scores)
    : schema_(schema), returns_all_matches_(query.returns_all_matches) {
  const std::vector<const VectorSearch*> reported = query.reported();
  for (size_t i = 0; i < reported.size(); i++)
    result_.steps.emplace_back(LoadStep{LoadStep::What::kDistance, define(reported[i]->distance_name), i});
  if (with_scores) result_.steps.emplace_back(LoadStep{LoadStep::What::kScore, define("__score")});
}

size_t AggregationParser::add_column() {
  if (result_.width == kMaxColumns)
    fail("An aggregation is limited to " + std::to_string(kMaxColumns) + " properties");
  return result_.width++;
}

size_t AggregationParser::define(const std::string& name) {
  for (const OutputColumn& known : result_.output) {
    if (!known.spread && known.name == name) return known.column;
  }
  return result_.output.emplace_back(OutputColumn{name, add_column()}).column;
}

OutputColumn& AggregationParser::output_of(size_t column) {
  return *std::ranges::find(result_.output, column, &OutputColumn::column);
}

size_t AggregationParser::provide(const std::string& name) {
  if (schema_.find(name) != kNoField) fail("Property `" + excerpt(name) + "` already exists in schema");
  if (std::ranges::count(result_.output, name, &OutputColumn::name) > 0)
    fail("Property `" + excerpt(name) + "` specified more than once");
  return result_.output.emplace_back(OutputColumn{.name = name, .column = add_column(), .hidden = true})
      .column;
}

void AggregationParser::show(size_t column) {
  if (!grouped_) output_of(column).hidden = false;
}

void AggregationParser::load_matches(size_t column, const Location& location) {
  if (!returns_all_matches_) return;
  const size_t matches = output_of(column).matches = add_column();
  result_.steps.emplace_back(LoadStep{LoadStep::What::kMatches, matches, 0, location});
}

// A field of the schema that has not been loaded is loaded now, if `implicit` allows it.
size_t AggregationParser::resolve(Slice property, Implicit implicit) {
  const std::string name = property_name(property);
  for (const OutputColumn& known : result_.output) {
    if (!known.spread && known.name == name) return known.column;
  }
  const size_t field = grouped_ ? kNoField : schema_.find(name);
  if (field != kNoField &&
      (loaded_all_ || implicit == Implicit::kAnyField || schema_.fields[field].sortable)) {
    const LoadStep::What what = loaded_all_ ? LoadStep::What::kField : LoadStep::What::kSortKey;
    result_.steps.emplace_back(LoadStep{what, define(name), field});
    load_matches(define(name), schema_.fields[field].location);
  } else if (!grouped_ && loaded_all_ && !schema_.is_json()) {
    result_.steps.emplace_back(LoadStep{LoadStep::What::kLocation, define(name), 0, schema_.locate(name)});
  } else {
    fail("Property `" + excerpt(name) + "` not loaded nor in " +
         (implicit == Implicit::kSortable ? "pipeline" : "schema"));
  }
  return define(name);
}

Expression AggregationParser::parse_expression(Slice text) {
  return Expression::parse(text, [&](const std::string& name) { return resolve(name, Implicit::kSortable); });
}

bool AggregationParser::accept_step(Arguments& args) {
  if (args.accept("LOAD")) {
    parse_load(args);
  } else if (args.accept("APPLY")) {
    const Slice text = args.next();
    Expression expression = parse_expression(text);
    const size_t column = define(property_name(args.accept("AS") ? args.next() : text));
    output_of(column).matches = 0;
    show(column);
    result_.steps.emplace_back(ApplyStep{std::move(expression), column});
  } else if (args.accept("FILTER")) {
    Expression condition = parse_expression(args.next());
    result_.steps.emplace_back(FilterStep{std::move(condition)});
  } else if (args.accept("SORTBY")) {
    parse_sort(args);
  } else if (args.accept("LIMIT")) {
    parse_limit(args);
  } else if (args.accept("GROUPBY")) {
    parse_group(args);
  } else {
    return false;
  }
  if (++given_steps_ > kMaxSteps)
    fail("An aggregation is limited to " + std::to_string(kMaxSteps) + " steps");
  return true;
}

void AggregationParser::parse_load(Arguments& args) {
  if (grouped_) fail("LOAD cannot be applied after GROUPBY");
  has_load_ = true;
  if (args.accept("*")) {
    if (std::exchange(loaded_all_, true)) return;
    result_.output.push_back({"", add_column(), true});
    result_.steps.emplace_back(
        LoadStep{returns_all_matches_ ? LoadStep::What::kAllAsMatches : LoadStep::What::kAll,
                 result_.output.back().column});
    return;
  }
  for (Arguments list = args.list(kMaxColumns); !list.done();) {
    const std::string source = property_name(list.next());
    const std::string name = list.accept("AS") ? property_name(list.next()) : source;
    const size_t field = schema_.find(source), width = result_.width, column = define(name);
    show(column);
    if (source == "__key") {
      result_.steps.emplace_back(LoadStep{LoadStep::What::kKey, column});
    } else if (field != kNoField) {
      result_.steps.emplace_back(LoadStep{LoadStep::What::kField, column, field});
      load_matches(column, schema_.fields[field].location);
    } else if (source == "__score" && name != source) {
      Expression score = parse_expression("@__score");
      result_.steps.emplace_back(ApplyStep{std::move(score), column});
    } else if (column >= width && (!schema_.is_json() || source.starts_with('$'))) {
      // A column that existed before, such as a distance, keeps its value.
      result_.steps.emplace_back(LoadStep{LoadStep::What::kLocation, column, 0, schema_.locate(source)});
      load_matches(column, schema_.locate(source));
    }
  }
}

void AggregationParser::parse_sort(Arguments& args) {
  SortStep sort;
  for (Arguments list = args.list(kMaxColumns); !list.done();) {
    const Slice property = list.next();
    if (!property.view().starts_with('@'))
      fail("MISSING ASC or DESC after sort field (" + excerpt(property) + ")");
    const size_t column = resolve(property, Implicit::kAnyField);
    sort.keys.push_back({column, accept_descending(list)});
  }
  const bool limited = args.accept("MAX");
  if (const size_t most = limited ? args.integer(0, INT64_MAX) : 0; most > 0) sort.most = most;
  args.accept("WITHCOUNT");
  const std::optional<LimitStep> earlier = take_unsorted_limit();
  const size_t most = sort.most;
  unlimited_sort_ = most == SIZE_MAX ? result_.steps.size() : SIZE_MAX;
  result_.steps.emplace_back(std::move(sort));
  if (earlier) add_limit({earlier->offset, most == SIZE_MAX ? earlier->count : most});
}

// A LIMIT that is written before a SORTBY applies to the sorted rows, unless GROUPBY is between them or it
// belongs to an earlier SORTBY.
std::optional<LimitStep> AggregationParser::take_unsorted_limit() {
  std::vector<Step>& steps = result_.steps;
  const auto start = std::find_if(steps.rbegin(), steps.rend(), is_step<GroupStep, SortStep>);
  const auto found = std::find_if(steps.rbegin(), start, is_step<LimitStep>);
  if (found == start || (start != steps.rend() && is_step<SortStep>(*start))) return std::nullopt;
  const LimitStep limit = std::get<LimitStep>(*found);
  steps.erase(std::next(found).base());
  return limit;
}

void AggregationParser::parse_limit(Arguments& args) {
  add_limit({args.integer(0, INT64_MAX), args.integer(0, INT64_MAX)});
}

// It replaces a LIMIT or MAX on the same rows.
void AggregationParser::add_limit(LimitStep limit) {
  std::vector<Step>& steps = result_.steps;
  unlimited_sort_ = SIZE_MAX;
  const auto last = std::find_if_not(steps.rbegin(), steps.rend(), is_step<LoadStep, ApplyStep>);
  if (last != steps.rend() && is_step<LimitStep>(*last)) {
    *last = limit;
    return;
  }
  if (last != steps.rend() && is_step<SortStep>(*last)) std::get<SortStep>(*last).most = SIZE_MAX;
  steps.emplace_back(limit);
}

// A sort need not keep the rows that the next LIMIT drops. For that it must follow any FILTER between them.
void AggregationParser::bound_sort(size_t limit_at) {
  std::vector<Step>& steps = result_.steps;
  const auto limit = steps.begin() + static_cast<std::ptrdiff_t>(limit_at);
  const auto before = std::find_if_not(std::make_reverse_iterator(limit), steps.rend(),
                                       is_step<LoadStep, ApplyStep, FilterStep>);
  auto* const sort = before == steps.rend() ? nullptr : std::get_if<SortStep>(&*before);
  if (sort == nullptr || sort->most != SIZE_MAX) return;
  const auto changes_key = [&](const Step& step) {
    if (is_step<FilterStep>(step)) return false;
    const size_t column =
        is_step<LoadStep>(step) ? std::get<LoadStep>(step).column : std::get<ApplyStep>(step).column;
    return std::ranges::count(sort->keys, column, &SortKey::column) > 0;
  };
  const auto after_filters =
      std::find_if(std::make_reverse_iterator(limit), before, is_step<FilterStep>).base();
  if (!moves_filters_ && after_filters != before.base()) return;
  if (std::any_of(before.base(), after_filters, changes_key)) return;
  sort->most = std::get<LimitStep>(*limit).offset + std::get<LimitStep>(*limit).count;
  std::rotate(std::prev(before.base()), before.base(), after_filters);
}

void AggregationParser::parse_group(Arguments& args) {
  GroupStep group;
  std::vector<OutputColumn> output;
  const auto add_output = [&](const std::string& name) {
    if (std::ranges::count(output, name, &OutputColumn::name) > 0)
      fail("Property `" + excerpt(name) + "` specified more than once");
    return output.emplace_back(OutputColumn{name, add_column()}).column;
  };
  for (Arguments list = args.list(kMaxColumns); !list.done();) {
    const Slice property = list.next();
    if (!property.view().starts_with('@'))
      fail("Bad arguments for GROUPBY: Unknown property `" + excerpt(property) + "`. Did you mean `@" +
           excerpt(property) + "`?");
    const size_t input = resolve(property, Implicit::kAnyField);
    group.keys.push_back({input, add_output(property_name(property))});
  }
  while (args.accept("REDUCE")) {
    std::string name;
    Reducer reducer = parse_reducer(args, &name);
    reducer.output = add_output(name);
    group.reducers.push_back(reducer);
  }
  result_.steps.emplace_back(std::move(group));
  result_.output = std::move(output);
  grouped_ = true;
  unlimited_sort_ = SIZE_MAX;
}

Reducer AggregationParser::parse_reducer(Arguments& args, std::string* name) {
  const Slice function = args.next();
  const auto* const known = std::ranges::find_if(
      kReducerNames, [&](const ReducerName& r) { return equals_nocase(function, r.name); });
  if (known == std::end(kReducerNames)) fail("No such reducer: " + excerpt(function));
  Arguments list = args.list(4);
  std::string generated = std::string("__generated_alias") + known->name;
  for (Arguments words = list; !words.done();) {
    generated += property_name(words.next());
    if (!words.done()) generated += ",";
  }
  Reducer reducer;
  reducer.kind = known->kind;
  if (reducer.kind != Reducer::Kind::kCount) reducer.input = resolve(list.next(), Implicit::kAnyField);
  if (reducer.kind == Reducer::Kind::kQuantile) reducer.quantile = list.number(0, 1);
  if (reducer.kind == Reducer::Kind::kSample) reducer.sample_size = list.integer(1, kMaxSampleSize);
  if (reducer.kind == Reducer::Kind::kFirstValue && list.accept("BY")) {
    const size_t column = resolve(list.next(), Implicit::kAnyField);
    reducer.order = SortKey{column, accept_descending(list)};
  }
  if (!list.done()) list.fail_unknown();
  *name = args.accept("AS") ? property_name(args.next()) : lowercase(generated);
  return reducer;
}

Aggregation AggregationParser::finish(bool has_cursor) {
  if (unlimited_sort_ != SIZE_MAX && !has_cursor)
    std::get<SortStep>(result_.steps[unlimited_sort_]).most = kDefaultSortedRows;
  for (size_t i = 0; i < result_.steps.size(); i++) {
    if (is_step<LimitStep>(result_.steps[i])) bound_sort(i);
  }
  return std::move(result_);
}

}  // namespace kvasir::search
