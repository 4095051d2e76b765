// The steps of an FT.AGGREGATE, and the table that they produce.
//
// All rows of one aggregation have the same columns. A step writes some of them, and GROUPBY starts new ones.
#pragma once

#include <string>
#include <variant>
#include <vector>

#include "search/aggregate/expression.h"
#include "search/query/part.h"
#include "search/query/query.h"

namespace kvasir::search {

struct LoadStep {
  enum class What : uint8_t {
    kKey,
    kScore,
    kDistance,
    kField,
    kSortKey,
    kLocation,
    kMatches,
    kAll,
    kAllAsMatches
  };

  What what;
  size_t column;
  size_t position = 0;  // of the field, or in Query::reported()
  std::optional<Location> location = std::nullopt;
};

struct ApplyStep {
  Expression expression;
  size_t column;
};

struct FilterStep {
  Expression condition;
};

struct SortKey {
  size_t column;
  bool descending = false;
};

struct SortStep {
  std::vector<SortKey> keys;
  size_t most = SIZE_MAX;
};

struct LimitStep {
  size_t offset, count;
};

struct Reducer {
  enum class Kind : uint8_t {
    kCount,
    kCountDistinct,
    kSum,
    kMin,
    kMax,
    kAverage,
    kDeviation,
    kQuantile,
    kList,
    kFirstValue,
    kSample,
  };

  Kind kind = Kind::kCount;
  size_t input = 0, output = 0;
  double quantile = 0;
  size_t sample_size = 0;
  std::optional<SortKey> order;  // kFirstValue
};

struct GroupStep {
  struct Key {
    size_t input, output;
  };
  std::vector<Key> keys;
  std::vector<Reducer> reducers;
};

using Step = std::variant<LoadStep, ApplyStep, FilterStep, SortStep, LimitStep, GroupStep>;

struct OutputColumn {
  std::string name;
  size_t column;
  bool spread = false;  // it holds a list of names and values, from LOAD *
  bool hidden = false;  // steps can use it, but only LOAD adds it to the reply
  size_t matches = 0;   // unless 0, the column that the reply has in its place: all matches of its path
};

struct Aggregation {
  // Holds the position of the row's document among the hits, until GROUPBY.
  static constexpr size_t kDocumentColumn = 0;

  size_t width = 1;
  std::vector<Step> steps;
  std::vector<OutputColumn> output;
};

// Builds an aggregation from the command's arguments.
class AggregationParser {
 public:
  // Both must outlive the parser.
  AggregationParser(const Schema& schema, const Query& query, bool with_scores);

  // Adds a property that every row has from the start, and returns its column. It is hidden until show().
  size_t provide(const std::string& name);
  void show(size_t column);
  [[nodiscard]] bool has_load() const { return has_load_; }
  // Consumes the step that comes next. False: the next argument starts none.
  bool accept_step(Arguments& args);
  // For a cluster: nodes of different releases must agree on which steps the shards run.
  void keep_filters_in_place() { moves_filters_ = false; }
  // Without a cursor, a last SORTBY that has neither MAX nor LIMIT gives 10 rows.
  Aggregation finish(bool has_cursor);

 private:
  enum class Implicit : uint8_t { kSortable, kAnyField };

  size_t add_column();
  size_t define(const std::string& name);
  OutputColumn& output_of(size_t column);
  void load_matches(size_t column, const Location& location);
  size_t resolve(Slice property, Implicit implicit);
  void parse_load(Arguments& args);
  void parse_sort(Arguments& args);
  void parse_limit(Arguments& args);
  void add_limit(LimitStep limit);
  std::optional<LimitStep> take_unsorted_limit();
  void bound_sort(size_t limit_at);
  void parse_group(Arguments& args);
  Reducer parse_reducer(Arguments& args, std::string* name);
  Expression parse_expression(Slice text);

  const Schema& schema_;
  Aggregation result_;
  size_t given_steps_ = 0;
  const bool returns_all_matches_;
  bool moves_filters_ = true;
  bool grouped_ = false, has_load_ = false, loaded_all_ = false;
  size_t unlimited_sort_ = SIZE_MAX;  // a position in result_.steps
};

// Rows of names, each followed by its value.
struct Table : Counted {
  Arena arena;
  Vector<std::span<const Value>> rows;
  size_t total = 0;  // the rows that there would be without LIMIT and MAX
};

class KeyView;
struct Scope;

std::shared_ptr<Table> aggregate(const Aggregation& aggregation, const Query& query, const KeyView& view,
                                 Work& work);
// In a cluster, each shard runs the steps up to the first that needs the rows of all, and its share of that.
void aggregate_part(const Aggregation& aggregation, const Query& query, const KeyView& view,
                    const Scope* scope, Work& work, PartWriter& out);
std::shared_ptr<Table> merge_aggregation(const Aggregation& aggregation, const Query& query, Parts parts,
                                         Work& work);

// For rows that do not come from one query. Each has the aggregation's columns, and then the results of
// load_from_key() for its LOAD steps.
std::shared_ptr<Table> aggregate_rows(const Aggregation& aggregation, std::span<const std::span<Value>> rows,
                                      Work& work);
// Precondition: the step loads neither a score nor a distance.
Value load_from_key(const LoadStep& step, const KeyView& view, Id id, Arena& arena, Work& work);

}  // namespace kvasir::search
