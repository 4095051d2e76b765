#include "search/query/neighbors.h"

namespace kvasir::search {

namespace {

class ListedIds final : public vec::Filter {
 public:
  explicit ListedIds(const Ids& ids) : ids_(ids) {}
  bool accepts(vec::Id id) override { return std::ranges::binary_search(ids_, id); }

 private:
  const Ids& ids_;
};

class UnchangedNodes final : public vec::Filter {
 public:
  UnchangedNodes(const Index& index, size_t field, const Overlay& overlay)
      : index_(index), field_(field), overlay_(overlay) {}
  bool accepts(vec::Id id) override { return !overlay_.replaces(index_.document_of(field_, id)); }

 private:
  const Index& index_;
  const size_t field_;
  const Overlay& overlay_;
};

// The graph yields by itself, but cannot be stopped, so its work is spent beforehand.
std::vector<vec::Neighbor> search_graph(const vec::Graph& graph, const vec::Query& query, Work& work) {
  constexpr size_t kDistancesPerCandidate = 12, kBytesPerDistanceStep = 256;
  size_t distances = graph.size();
  if (query.candidates) {
    distances = query.candidates->size();
  } else if (!query.exact && graph.degree() > 0) {
    distances =
        std::min(distances, graph.pending() + std::max(query.effort, query.count) * kDistancesPerCandidate);
  }
  work.spend(distances * (2 + graph.space().component_bytes() / kBytesPerDistanceStep));
  return graph.search(query);
}

// Asks for more and more neighbors, until the last one is beyond the radius by a margin of epsilon.
std::vector<vec::Neighbor> nodes_within_radius(const vec::Graph& graph, const VectorSearch& search,
                                               Work& work) {
  // An exact scan is faster than a walk for more than this share of the vectors.
  constexpr size_t kScanFraction = 32;
  vec::Query query;
  query.vector = search.vector.data();
  query.count = query.effort = search.effort;
  std::vector<vec::Neighbor> found;
  for (;; query.count *= 4) {
    if (search.exact || graph.degree() == 0 || query.count > graph.size() / kScanFraction) {
      query.exact = true;
      query.count = SIZE_MAX;
      if (search.radius < std::numeric_limits<float>::max()) query.radius = static_cast<float>(search.radius);
      return search_graph(graph, query, work);
    }
    found = search_graph(graph, query, work);
    // The walk is less reliable towards the end of its list, so that half must lie outside.
    if (found.empty() || found[found.size() / 2].distance > search.radius * (1 + search.epsilon)) break;
  }
  std::erase_if(found, [&](vec::Neighbor n) { return n.distance > static_cast<float>(search.radius); });
  return found;
}

// Keeps the first node of each document.
void to_documents(const Index& index, size_t field, std::vector<vec::Neighbor>* nodes, Work& work) {
  if (!index.schema().fields[field].vector.multiple) return;
  std::set<Id, std::less<>, Allocator<Id>> seen;
  size_t kept = 0;
  for (const vec::Neighbor node : *nodes) {
    work.spend(2 * Work::kLookupSteps);
    if (const Id id = index.document_of(field, node.id); seen.insert(id).second)
      (*nodes)[kept++] = {node.distance, id};
  }
  nodes->resize(kept);
}

}  // namespace

std::vector<vec::Neighbor> find_nearest(const Index& index, const VectorSearch& search, const Ids* candidates,
                                        Work& work, const Overlay* overlay) {
  Ids nodes;
  if (candidates != nullptr && index.schema().fields[search.field].vector.multiple) {
    for (const Id id : *candidates) {
      const std::span<const Id> own = index.nodes_of(search.field, index.document(id));
      work.spend(Work::kLookupSteps + own.size());
      nodes.insert(nodes.end(), own.begin(), own.end());
    }
    sort_in_steps(nodes, work, std::less<>());
    candidates = &nodes;
  }
  vec::Query query{
      .vector = search.vector.data(), .count = search.count, .effort = search.effort, .exact = search.exact};
  std::optional<ListedIds> filter;
  std::optional<UnchangedNodes> unchanged;
  if (candidates != nullptr) {
    query.filter = &filter.emplace(*candidates);
    query.candidates = *candidates;
  } else if (overlay != nullptr) {
    query.filter = &unchanged.emplace(index, search.field, *overlay);
  }
  for (;; query.count *= 4) {
    std::vector<vec::Neighbor> found = search_graph(*index.field(search.field).graph, query, work);
    const bool has_all = found.size() < query.count;
    to_documents(index, search.field, &found, work);
    if (!has_all && found.size() < search.count) continue;
    found.resize(std::min(found.size(), search.count));
    return found;
  }
}

std::vector<vec::Neighbor> find_within_radius(const Index& index, const VectorSearch& search, Work& work) {
  std::vector<vec::Neighbor> found = nodes_within_radius(*index.field(search.field).graph, search, work);
  to_documents(index, search.field, &found, work);
  return found;
}

}  // namespace kvasir::search
