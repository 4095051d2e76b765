// The graph's answers against exact scans, through filters, removals, copies and restores.
#include <algorithm>
#include <functional>
#include <vector>

#include "base/math/rng.h"
#include "base/memory/alloc.h"
#include "check.h"
#include "types/vector/graph.h"

using namespace kvasir;
using namespace kvasir::vec;

namespace {

constexpr size_t kDimensions = 16, kTopics = 20, kEffort = 40;
constexpr Id kCount = 3000;
const Space kSpace(Component::kFloat32, Metric::kL2, kDimensions);

// Points lie in well separated clusters, one for each topic.
std::vector<uint8_t> point(uint64_t seed) {
  Rng topic(seed % kTopics), noise(seed + kTopics);
  std::vector<float> values(kDimensions);
  for (float& v : values) v = static_cast<float>(3 * topic.unit() + noise.unit());
  std::vector<uint8_t> stored(kSpace.stored_bytes());
  CHECK(kSpace.from_floats(values, stored.data()));
  return stored;
}

void insert(Graph* graph, Id id, uint64_t seed) {
  graph->add(id, point(seed).data());
  CHECK(graph->link_next(kEffort));
}

const Graph& built() {
  static Graph graph(kSpace, 8);
  for (auto id = static_cast<Id>(graph.size()); id < kCount; id++) insert(&graph, id, id);
  return graph;
}

class Where final : public Filter {
 public:
  explicit Where(std::function<bool(Id)> test) : test_(std::move(test)) {}
  bool accepts(Id id) override {
    calls++;
    return test_(id);
  }
  size_t calls = 0;

 private:
  std::function<bool(Id)> test_;
};

std::vector<Id> ids_of(const std::vector<Neighbor>& neighbors) {
  CHECK(std::is_sorted(neighbors.begin(), neighbors.end()));
  std::vector<Id> ids;
  ids.reserve(neighbors.size());
  for (const Neighbor n : neighbors) ids.push_back(n.id);
  return ids;
}

void expect_recall(const Graph& graph, Query query) {
  size_t hits = 0, wanted = 0;
  for (uint64_t seed = 100000; seed < 100040; seed++) {
    const std::vector<uint8_t> target = point(seed);
    query.vector = target.data();
    std::vector<Neighbor> truth;
    for (Id id = graph.next(0); id != kNoId; id = graph.next(id + 1)) {
      const float distance = kSpace.distance(query.vector, graph.vector(id));
      if (distance <= query.radius && (query.filter == nullptr || query.filter->accepts(id)))
        truth.push_back({distance, id});
    }
    const size_t count = std::min(truth.size(), query.count);
    std::partial_sort(truth.begin(), truth.begin() + static_cast<ptrdiff_t>(count), truth.end());
    truth.resize(count);
    const std::vector<Id> found = ids_of(graph.search(query));
    if (query.count != SIZE_MAX) CHECK_EQ(found.size(), count);
    for (const Id id : found) CHECK(query.filter == nullptr || query.filter->accepts(id));
    for (const Neighbor n : truth) hits += std::ranges::count(found, n.id);
    wanted += count;
  }
  if (hits * 100 < wanted * 97) CHECK_EQ(hits, wanted);
}

size_t reachable(const Graph& graph) {
  std::vector<Id> reached = {graph.next(0)};
  std::vector<bool> seen(kCount);
  seen[reached[0]] = true;
  for (size_t i = 0; i < reached.size(); i++) {
    for (const Id id : graph.links(reached[i], 0)) {
      if (!seen[id]) reached.push_back(id);
      seen[id] = true;
    }
  }
  return reached.size();
}

std::vector<std::vector<Id>> saved_links(const Graph& graph, Id id) {
  std::vector<std::vector<Id>> layers;
  layers.reserve(graph.layers(id));
  for (unsigned layer = 0; layer < graph.layers(id); layer++)
    layers.emplace_back(graph.links(id, layer).begin(), graph.links(id, layer).end());
  return layers;
}

}  // namespace

TEST(a_walk_finds_the_nearest_without_a_scan) {
  built().verify();
  CHECK_EQ(reachable(built()), size_t{kCount});
  expect_recall(built(), {.effort = kEffort});
  Where all([](Id) { return true; });
  CHECK(built().search({.vector = point(7).data(), .effort = kEffort, .filter = &all})[0].id == Id{7});
  CHECK(all.calls < kCount / 10);
}

TEST(filters_keep_their_recall) {
  const std::function<bool(Id)> tests[] = {
      [](Id id) { return id % 3 == 0; },        [](Id id) { return id % 23 == 0; },
      [](Id id) { return id % 701 == 0; },      [](Id id) { return id % kTopics == 5; },
      [](Id id) { return id % kTopics >= 10; }, [](Id) { return false; }};
  for (const auto& test : tests) {
    Where where(test);
    expect_recall(built(), {.effort = kEffort, .filter = &where});
    std::vector<Id> candidates = {kCount + 5};
    for (Id id = 0; id < kCount; id++) {
      if (test(id)) candidates.push_back(id);
    }
    expect_recall(built(), {.effort = kEffort, .filter = &where, .candidates = candidates});
  }
}

TEST(a_radius_has_no_count) {
  for (const float radius : {0.0f, 1.5f, 3.0f, 20.0f})
    expect_recall(built(), {.count = SIZE_MAX, .radius = radius, .effort = 10});
}

TEST(pending_and_flat_vectors_are_found) {
  Graph graph(built()), flat(kSpace, 0);
  for (Id id = kCount + 1; id < kCount + 100; id++) {
    for (Graph* g : {&graph, &flat}) {
      g->add(id, point(id).data());
      CHECK(g->search({.vector = point(id).data(), .effort = kEffort})[0].id == id);
      if (id % 3 == 0) g->remove(id - 1);
    }
  }
  CHECK(graph.pending() > 0 && flat.pending() == 0 && !flat.link_next(kEffort));
  graph.verify();
  flat.verify();
}

TEST(removals_keep_the_graph_whole_and_return_memory) {
  const Graph& original = built();
  const size_t empty = mem_used();
  Graph graph(original);
  const size_t full = graph.bytes();
  for (Id id = 0; id < kCount; id += 2) {
    graph.remove(id);
    CHECK_EQ(graph.unused_id(), id);
    insert(&graph, id, id + kCount);
  }
  expect_recall(graph, {.effort = kEffort});
  CHECK(graph.bytes() < full * 5 / 4);
  for (Id id = 0; id < kCount; id++) {
    if (id % kTopics == 0 || id % 7 != 0) graph.remove(id);
  }
  graph.verify();
  CHECK_EQ(reachable(graph), graph.size());
  expect_recall(graph, {.effort = kEffort});
  CHECK_EQ(mem_used() - empty, graph.bytes());
  CHECK(graph.bytes() < full / 4);
  while (graph.size() > 0) graph.remove(graph.next(0));
  graph.verify();
  CHECK_EQ(mem_used(), empty);
}

TEST(copies_of_a_vector_form_no_island) {
  Graph graph(kSpace, 8);
  for (Id id = 0; id < 2000; id++) insert(&graph, id, id % 2 == 0 ? id % 8 : id);
  graph.verify();
  CHECK_EQ(reachable(graph), graph.size());
  size_t found = 0;
  for (Id id = 1; id < 2000; id += 2)
    found += graph.search({.vector = point(id).data(), .effort = kEffort})[0].id == id;
  CHECK(found >= 990);
}

TEST(a_restored_graph_has_the_same_links) {
  Graph graph(kSpace, 8);
  for (Id id = kCount; id-- > 0;) {
    graph.add(id, built().vector(id));
    graph.restore_links(id, saved_links(built(), id));
  }
  while (!graph.finish_restore(100)) {
  }
  Relocator relocator;
  relocator.force = true;
  for (size_t cursor = 0; graph.defrag(&cursor, relocator);) {
  }
  CHECK(relocator.visited() > 2 * size_t{kCount});
  graph.verify();
  CHECK(graph.pending() == 0 && graph.dropped_links() == 0 && graph.height() == built().height());
  for (Id id = 0; id < kCount; id++) CHECK(saved_links(graph, id) == saved_links(built(), id));
}

TEST(a_restore_drops_bad_links) {
  Graph graph(kSpace, 8);
  Rng rng(1);
  for (Id id = 0; id < kCount; id++) {
    if (id % 17 == 0) continue;
    graph.add(id, built().vector(id));
    if (id % 13 == 0) continue;
    auto layers = saved_links(built(), id);
    if (id % 101 == 0) layers.assign(3, {});
    layers[0].insert(layers[0].end(), {id, kNoId, static_cast<Id>(rng.below(kCount))});
    if (id % 7 == 0) layers[0].push_back(layers[0][0]);
    graph.restore_links(id, layers);
  }
  CHECK(graph.finish_restore() && graph.pending() > 0 && graph.dropped_links() > 0);
  graph.verify();
  expect_recall(graph, {.effort = kEffort});
  while (graph.link_next(kEffort)) {
  }
  graph.verify();
  expect_recall(graph, {.effort = kEffort});
}

TEST_MAIN()
