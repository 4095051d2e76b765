// A parsed query. docs/reference/search.md has the language.
#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "search/index/schema.h"
#include "search/index/terms.h"
#include "search/query/scorer.h"
#include "types/geo/geohash.h"

namespace kvasir::search {

struct NumberRange {
  double low = -std::numeric_limits<double>::infinity(), high = std::numeric_limits<double>::infinity();
  bool low_open = false, high_open = false;

  [[nodiscard]] bool ends_before(double x) const { return high_open ? x >= high : x > high; }
  [[nodiscard]] bool contains(double x) const { return (low_open ? x > low : x >= low) && !ends_before(x); }
};

struct Circle {
  geo::Point centre;
  double metres = 0;
};

// KNN, or VECTOR_RANGE.
struct VectorSearch {
  size_t field = 0;
  std::vector<uint8_t> vector;  // in the stored form of vec::Space
  size_t count = 0;             // KNN
  double radius = 0;            // VECTOR_RANGE
  size_t effort = 0;
  double epsilon = 0;
  bool exact = false;
  std::string distance_name;  // empty: the distance is not reported
};

// How near each other the words of a conjunction must be.
struct Proximity {
  static constexpr size_t kAnySlop = SIZE_MAX;
  size_t slop = kAnySlop;  // the most other words between the first and the last
  bool in_order = false;

  [[nodiscard]] bool applies() const { return slop != kAnySlop || in_order; }
};

struct Clause {
  enum class Kind : uint8_t {
    kEmpty,  // only stop words; its parent drops it
    kNone,
    kAll,
    kWord,    // patterns[0], in `fields`
    kPhrase,  // `patterns`, in `fields`
    kTags,    // any of `patterns`, in fields[0]
    kRange,
    kCircle,
    kMissing,
    kVectorRange,
    kKeys,  // `patterns` are the names of keys
    kAnd,
    kOr,
    kNot,
    kOptional,
  };

  explicit Clause(Kind of = Kind::kEmpty) : kind(of) {}

  Kind kind;
  bool stemmed = false;  // kWord
  bool scoped = false;   // the query names the text fields
  double weight = 1;
  std::vector<size_t> fields;
  std::vector<Pattern> patterns;
  std::vector<Clause> children;
  NumberRange range;
  Circle circle;
  Proximity proximity;
  size_t vector_range = 0;  // a position in Query::vector_ranges
};

struct Query {
  Clause filter;
  std::vector<VectorSearch> vector_ranges;
  std::optional<VectorSearch> nearest;
  Scorer::Kind scorer = Scorer::Kind::kBm25Std;
  bool returns_all_matches = false;  // of a JSON path, as a JSON array

  // The vector searches that report their distance.
  [[nodiscard]] std::vector<const VectorSearch*> reported() const;
  // Adds a condition to the filter.
  void require(Clause clause);
};

// What the command's other arguments say about its query. The slices belong to the command.
struct QueryOptions {
  size_t dialect = 1;
  Scorer::Kind scorer = Scorer::Kind::kBm25Std;
  std::map<std::string_view, Slice> parameters;
  bool verbatim = false;
  bool keep_stop_words = false;
  Proximity proximity;
  std::optional<std::vector<size_t>> in_fields;
};

Query parse_query(Slice text, const Schema& schema, const QueryOptions& options);

// These parse the parts that FILTER and GEOFILTER have in common with queries.
NumberRange parse_range(Slice low, Slice high);
Circle parse_circle(Slice longitude, Slice latitude, Slice radius, Slice unit);

// These parse the parts that FT.HYBRID has in common with queries. `name` is in lower case.
VectorSearch make_vector_search(const Schema& schema, size_t field, Slice blob);
void set_vector_attribute(const std::string& name, const std::string& value, VectorSearch* search);

// The reply of FT.EXPLAIN.
std::string explain(const Query& query, const Schema& schema);

}  // namespace kvasir::search
