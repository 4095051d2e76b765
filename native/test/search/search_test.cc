// The parts of search that commands cannot reach well. test/integration/search has the rest.
#include <set>

#include "check.h"
#include "search/index/stemmer.h"
#include "search/search_fixture.h"

using namespace kvasir;

namespace {

constexpr const char* kGraphSchema = "SCHEMA v VECTOR HNSW 8 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2 M 4";

void put_points(test::SearchFixture& f, int count) {
  Rng rng(1);
  const auto next = [&] { return static_cast<float>(rng.unit()); };
  for (int i = 0; i < count; i++)
    f.put("p" + std::to_string(i), {{"v", test::float_bytes({next(), next()})}});
}

std::vector<std::string> saved_pieces(const search::Index& index) {
  std::vector<std::string> pieces;
  for (search::Id id = 0; id != search::kNoId;)
    id = search::save_graph_piece(index, 0, id, &pieces.emplace_back());
  return pieces;
}

// By the names of the keys.
std::set<std::string> lowest_links(const search::Index& index) {
  const vec::Graph& graph = *index.field(0).graph;
  std::set<std::string> links;
  for (vec::Id id = graph.next(0); id != vec::kNoId; id = graph.next(id + 1)) {
    for (const vec::Id other : graph.links(id, 0))
      links.insert(index.document(id).key().str() + "-" + index.document(other).key().str());
  }
  return links;
}

size_t edit_distance(std::string_view a, std::string_view b) {
  if (a.empty() || b.empty()) return a.size() + b.size();
  if (a[0] == b[0]) return edit_distance(a.substr(1), b.substr(1));
  return 1 + std::min({edit_distance(a.substr(1), b), edit_distance(a, b.substr(1)),
                       edit_distance(a.substr(1), b.substr(1))});
}

}  // namespace

TEST(stems_english_words) {
  const std::string pairs =
      "ponies:poni ties:tie gas:gas gaps:gap agreed:agre feed:feed hopping:hop hoping:hope sized:size "
      "sing:sing "
      "crying:cri saying:say generously:generous rationalization:ration hopefulness:hope apologies:apolog "
      "adoption:adopt controlled:control skies:sky proceeds:proceed yellowed:yellow";
  for (const std::string& pair : test::split_at(pairs, ' ')) {
    const std::vector<std::string> forms = test::split_at(pair, ':');
    CHECK_EQ(search::stem_of(forms[0]), forms[1]);
  }
}

TEST(changes_case_beyond_ascii) {
  CHECK_EQ(search::lowercase("ÀŽЯẞ𐐀K\xff\xc3"), "àžяß𐐨k\xff\xc3");
  CHECK_EQ(search::lowercase("ΟΔΟΣ"), search::lowercase("οδος"));
  CHECK_EQ(search::uppercase("àžяßς\xff"), "ÀŽЯßΣ\xff");
}

TEST(a_fuzzy_word_skips_no_near_term) {
  test::SearchFixture f("STOPWORDS 0 SCHEMA t TEXT");
  Rng rng(2);
  const auto word = [&] {
    std::string text(1 + rng.below(5), 'a');
    for (char& c : text) c = static_cast<char>('a' + rng.below(4));
    return text;
  };
  std::set<std::string> words;
  while (words.size() < 300) words.insert(word());
  for (const std::string& one : words) f.put(one, {{"t", one}});
  search::Work work;
  for (unsigned round = 0; round < 30; round++) {
    const search::Pattern pattern{search::Pattern::Kind::kFuzzy, word(), 1 + round % 3};
    search::TermList found;
    f.current().words().expand(pattern, work, &found);
    const auto is_near = [&](const std::string& one) {
      return edit_distance(one, pattern.text) <= pattern.distance;
    };
    CHECK_EQ(std::ssize(found), std::ranges::count_if(words, is_near));
  }
}

TEST(an_expired_key_returns_if_the_clock_goes_back) {
  test::SearchFixture f("SCHEMA g TAG");
  f.put("k", {{"g", "x"}}, 1000);
  for (const int64_t now_ms : {1000, 1001, 999}) {
    f.keyspace.now_ms = now_ms;
    CHECK_EQ(f.current().documents().size(), now_ms <= 1000 ? 1U : 0U);
  }
}

TEST(a_saved_graph_is_restored_link_for_link) {
  test::SearchFixture saved(kGraphSchema), loaded(kGraphSchema);
  saved.current();
  put_points(saved, 400);
  put_points(loaded, 400);
  for (const std::string& piece : saved_pieces(saved.current())) loaded.live.add_saved_graph(0, piece);
  CHECK(loaded.live.catch_up(UINT64_MAX));
  CHECK_EQ(loaded.live.index().unlinked_vectors(), 0U);
  CHECK(lowest_links(loaded.live.index()) == lowest_links(saved.live.index()));
}

TEST(vectors_that_differ_from_the_saved_graph_are_linked_anew) {
  test::SearchFixture saved(kGraphSchema), loaded(kGraphSchema);
  // A backfill would build the graph in the order of the hash seed.
  saved.current();
  put_points(saved, 400);
  put_points(loaded, 390);
  loaded.put("p7", {{"v", test::float_bytes({9, 9})}});
  for (const std::string& piece : saved_pieces(saved.current())) loaded.live.add_saved_graph(0, piece);
  CHECK(loaded.live.catch_up(UINT64_MAX));
  const vec::Graph& graph = *loaded.live.index().field(0).graph;
  CHECK_EQ(graph.layers(loaded.live.index().find("p7")->id), 0U);
  // So are the nodes that have lost over a quarter of their neighbors, but most links are kept.
  CHECK(graph.pending() < graph.size() / 20);
  CHECK_EQ(loaded.current().unlinked_vectors(), 0U);
  graph.verify();
}

TEST(defragmentation_keeps_an_index_whole) {
  test::SearchFixture f("SCHEMA t TEXT g TAG INDEXMISSING n NUMERIC");
  const auto key = [](int i) { return "k" + std::to_string(i); };
  for (int i = 0; i < 500; i++)
    f.put(key(i), {{"t", "common " + key(i) + "ing"}, {i % 2 == 0 ? "g" : "n", std::to_string(i)}});
  f.current();
  Relocator relocator;
  relocator.force = true;
  while (f.live.defrag(relocator)) {
  }
  CHECK(relocator.visited() > 500);
  CHECK_EQ(f.current().words().find("common")->documents.size(), 500U);
  for (int i = 0; i < 500; i++) f.put(key(i), {{"n", "invalid"}});
  CHECK_EQ(f.current().postings() + f.current().words().size() + f.current().bytes().postings, 0U);
}

TEST_MAIN()
