// The input is a query and then, each on a line, the arguments of an aggregation's steps. In both dialects, a
// valid query must list exactly the documents that pass its test.
#include "search/aggregate/aggregation.h"
#include "search/query/hits.h"
#include "search/query/key_view.h"
#include "search/search_fixture.h"

using namespace kvasir;

namespace {

void fill(test::SearchFixture& f) {
  f.put("a", {{"t", "The quick foxes jump"}, {"u", "École"}, {"g", "A b,c-d"}, {"n", "1.5"}, {"p", "1,1"}});
  f.put("b", {{"t", "quick dog"}, {"g", ""}, {"n", "-inf"}, {"v", test::float_bytes({1, 0})}});
  f.put("c", {{"t", ""}, {"u", "dog fox"}, {"p", "180,85.05112878"}, {"v", test::float_bytes({3, 4})}});
  f.put("d", {{"other", "1"}});
}

void check_matcher(const search::Query& query, const search::Index& index, search::Work& work) {
  const std::vector<search::Neighbors> no_neighbors(query.vector_ranges.size());
  const auto matcher = search::make_matcher(query.filter, index, no_neighbors, work);
  CHECK(matcher->collect() == matcher->Matcher::collect());
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  const std::vector<std::string> lines = test::split_at({reinterpret_cast<const char*>(data), size}, '\n');
  if (lines.empty()) return 0;
  const std::vector<Slice> steps(lines.begin() + 1, lines.end());
  test::SearchFixture f(
      "SCHEMA t TEXT INDEXEMPTY u TEXT NOSTEM g TAG INDEXMISSING INDEXEMPTY n NUMERIC SORTABLE p GEO "
      "v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC COSINE");
  fill(f);
  const search::Index& index = f.current();
  const std::string vector = test::float_bytes({1, 2});
  search::QueryOptions options;
  options.parameters = {{"q", vector}, {"w", "dog"}, {"n", "2"}, {"e", ""}};
  for (options.dialect = 1; options.dialect <= 2; options.dialect++) {
    try {
      search::Work work(1'000'000);
      const search::Query query = search::parse_query(lines.front(), index.schema(), options);
      CHECK(!search::explain(query, index.schema()).empty());
      check_matcher(query, index, work);
      search::AggregationParser parser(index.schema(), query, true);
      for (search::Arguments args(steps); parser.accept_step(args);) {
      }
      search::aggregate(parser.finish(false), query, search::KeyView(&f.keyspace, f.live), work);
    } catch (const search::Error& error) {
      CHECK(!error.reply.empty());
    } catch (const search::OverBudget&) {
      break;
    }
  }
  return 0;
}
