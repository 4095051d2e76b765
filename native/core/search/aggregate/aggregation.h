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
  enum class What : uint8_t { kKey, kScore, kDistance, kField, kSortKey, kLocation, kAll };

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

  // Consumes the step that comes next. False: the next argument starts none.
  bool accept_step(Arguments& args);
  // Without a cursor, a last SORTBY that has neither MAX nor LIMIT gives 10 rows.
  Aggregation finish(bool has_cursor);

 private:
  enum class Implicit : uint8_t { kSortable, kAnyField };

  size_t add_column();
  size_t define(const std::string& name);
  size_t resolve(Slice property, Implicit implicit);
  void parse_load(Arguments& args);
  void parse_sort(Arguments& args);
  void parse_limit(Arguments& args);
  void parse_group(Arguments& args);
  Reducer parse_reducer(Arguments& args, std::string* name);
  Expression parse_expression(Slice text);

  const Schema& schema_;
  Aggregation result_;
  size_t given_steps_ = 0;
  bool grouped_ = false, loaded_all_ = false;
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

}  // namespace kvasir::search
