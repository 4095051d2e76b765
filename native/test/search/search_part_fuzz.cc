// The first byte chooses an aggregation, and the rest is XORed over a shard's part of it. Merging that with a
// valid part must give a table or an error.
#include <array>

#include "search/aggregate/aggregation.h"
#include "search/query/key_view.h"
#include "search/search_fixture.h"

using namespace kvasir;

namespace {

constexpr std::array<const char*, 6> kAggregations = {
    "* LOAD * APPLY upper(@g) AS u",
    "* LOAD 1 g APPLY split(@g) AS l SORTBY 2 @n DESC MAX 2 LOAD 1 __key GROUPBY 1 @l REDUCE TOLIST 1 @__key",
    "* LIMIT 1 3 LOAD 1 n FILTER @n>1",
    "* GROUPBY 1 @g REDUCE COUNT 0 REDUCE STDDEV 1 @n REDUCE QUANTILE 2 @n 0.5 REDUCE MIN 1 @n",
    "* GROUPBY 0 REDUCE RANDOM_SAMPLE 2 @n 2 REDUCE COUNT_DISTINCT 1 @g REDUCE FIRST_VALUE 3 @g BY @n",
    "*=>[KNN\t2\t@v\t$q] LOAD * SORTBY 1 @n",
};

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  if (size == 0) return 0;
  test::SearchFixture f("SCHEMA g TAG n NUMERIC v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2");
  for (const char* key : {"1", "2", "3"})
    f.put(key, {{"g", "a,b"}, {"n", key}, {"v", test::float_bytes({static_cast<float>(*key)})}});
  const search::Schema& schema = f.current().schema();

  const std::vector<std::string> words = test::split_at(kAggregations[data[0] % kAggregations.size()], ' ');
  const std::vector<Slice> steps(words.begin() + 1, words.end());
  const std::string vector = test::float_bytes({0});
  search::QueryOptions options;
  options.dialect = 2;
  options.parameters = {{"q", vector}};
  const search::Query query = search::parse_query(words.front(), schema, options);
  search::AggregationParser parser(schema, query, false);
  for (search::Arguments args(steps); !args.done();) CHECK(parser.accept_step(args));
  const search::Aggregation aggregation = parser.finish(false);

  search::Work work(1'000'000);
  search::PartWriter valid(work);
  search::aggregate_part(aggregation, query, search::KeyView(&f.keyspace, f.live), nullptr, work, valid);
  std::string damaged = valid.bytes().str();
  damaged.resize(std::max(damaged.size(), size - 1));
  for (size_t i = 1; i < size; i++)
    damaged[i - 1] = static_cast<char>(static_cast<uint8_t>(damaged[i - 1]) ^ data[i]);
  try {
    const Slice parts[] = {damaged, valid.bytes()};
    search::merge_aggregation(aggregation, query, parts, work);
  } catch (const search::Error&) {
    CHECK(Slice(damaged) != valid.bytes());
  } catch (const search::OverBudget&) {
    CHECK(Slice(damaged) != valid.bytes());
  }
  return 0;
}
