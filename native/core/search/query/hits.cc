#include "search/query/hits.h"

#include <cmath>

namespace kvasir::search {

namespace {

class ListedIds final : public vec::Filter {
 public:
  explicit ListedIds(const Ids& ids) : ids_(ids) {}
  bool accepts(vec::Id id) override { return std::ranges::binary_search(ids_, id); }

 private:
  const Ids& ids_;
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
std::vector<vec::Neighbor> find_within_radius(const vec::Graph& graph, const VectorSearch& search,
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

Neighbors in_order_of_id(const std::vector<vec::Neighbor>& found, Work& work) {
  Neighbors neighbors(found.begin(), found.end());
  sort_in_steps(neighbors, work, [](vec::Neighbor a, vec::Neighbor b) { return a.id < b.id; });
  return neighbors;
}

}  // namespace

Hits::Hits(const Query& query, const Index& index, Work& work, size_t wanted, const Scope* scope)
    : query_(query), index_(index) {
  for (const VectorSearch& range : query.vector_ranges)
    ranges_.push_back(in_order_of_id(find_within_radius(*index.field(range.field).graph, range, work), work));
  matcher_ = make_matcher(query.filter, index, ranges_, work);
  const auto collect = [&] {
    Ids ids = matcher_->collect();
    if (scope == nullptr) return ids;
    const ScopeFilter filter(*scope, index, work);
    std::erase_if(ids, [&](Id id) { return !filter.contains(id); });
    return ids;
  };
  const bool is_all = scope == nullptr && query.filter.kind == Clause::Kind::kAll;
  const bool unfiltered = is_all || (scope == nullptr && query.filter.kind == Clause::Kind::kOptional);
  if (query.nearest) {
    const VectorSearch& search = *query.nearest;
    const Ids candidates = unfiltered ? Ids() : collect();
    if (search.count == 0 || (!unfiltered && candidates.empty())) return;
    ListedIds filter(candidates);
    vec::Query knn;
    knn.vector = search.vector.data();
    knn.count = search.count;
    knn.effort = search.effort;
    knn.exact = search.exact;
    if (!unfiltered) {
      knn.filter = &filter;
      knn.candidates = candidates;
    }
    const std::vector<vec::Neighbor> found = search_graph(*index.field(search.field).graph, knn, work);
    for (const vec::Neighbor neighbor : found) ids_.push_back(neighbor.id);
    nearest_ = in_order_of_id(found, work);
    total_ = ids_.size();
  } else if (is_all) {
    const IdTable<Document>& documents = index.documents();
    for (Id id = documents.next(0); id != kNoId && ids_.size() < wanted;
         id = documents.next(size_t{id} + 1)) {
      work.spend();
      ids_.push_back(id);
    }
    total_ = documents.size();
  } else {
    ids_ = collect();
    total_ = ids_.size();
  }
}

void Hits::keep_scores(Work& work) {
  scores_.reserve(ids_.size());
  while (scores_.size() < ids_.size()) {
    work.spend();
    scores_.push_back(score(scores_.size()));
  }
}

double Hits::score(size_t position) const {
  if (position < scores_.size()) return scores_[position];
  const Id id = ids_[position];
  const double score = has_scores() ? matcher_->score(id) * index_.document(id).score : 0;
  // Nested weights can overflow, and then be multiplied by 0.
  return std::isnan(score) ? 0 : score;
}

std::optional<float> Hits::distance(const VectorSearch& search, Id id) const {
  const bool is_nearest = query_.nearest && &search == &*query_.nearest;
  const Neighbors& found =
      is_nearest ? nearest_ : ranges_[static_cast<size_t>(&search - query_.vector_ranges.data())];
  const auto it = std::ranges::lower_bound(found, id, {}, &vec::Neighbor::id);
  return it != found.end() && it->id == id ? std::optional(it->distance) : std::nullopt;
}

}  // namespace kvasir::search
