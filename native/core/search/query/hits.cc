#include "search/query/hits.h"

#include <cmath>

#include "search/query/neighbors.h"

namespace kvasir::search {

namespace {

Neighbors in_order_of_id(const std::vector<vec::Neighbor>& found, Work& work) {
  Neighbors neighbors(found.begin(), found.end());
  sort_in_steps(neighbors, work, [](vec::Neighbor a, vec::Neighbor b) { return a.id < b.id; });
  return neighbors;
}

}  // namespace

Hits::Hits(const Query& query, const Index& index, Work& work, size_t wanted, const Scope* scope)
    : query_(query), index_(index), work_(work), scorer_(query.scorer, index) {
  for (const VectorSearch& range : query.vector_ranges)
    ranges_.push_back(in_order_of_id(find_within_radius(index, range, work), work));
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
    const std::vector<vec::Neighbor> found =
        find_nearest(index, search, unfiltered ? nullptr : &candidates, work);
    for (const vec::Neighbor neighbor : found) ids_.push_back(neighbor.id);
    nearest_ = in_order_of_id(found, work);
    total_ = ids_.size();
  } else if (is_all && !has_scores()) {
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
  if (query.scorer != Scorer::Kind::kBm25StdNorm || ids_.empty()) return;
  keep_scores();
  if (const double highest = std::ranges::max(scores_); highest > 0 && std::isfinite(highest)) {
    for (double& score : scores_) score /= highest;
  }
}

WordSet Hits::words() const {
  WordSet words;
  matcher_->list_words(&words);
  return words;
}

void Hits::keep_scores() {
  scores_.reserve(ids_.size());
  while (scores_.size() < ids_.size()) {
    work_.spend();
    scores_.push_back(score(scores_.size()));
  }
}

double Hits::score(size_t position) const {
  if (position < scores_.size()) return scores_[position];
  const Id id = ids_[position];
  if (!has_scores()) return 0;
  double score = scorer_.total(matcher_->score(id, scorer_), index_.document(id), work_);
  if (scorer_.prefers_near_words()) score /= matcher_->spread(id);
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
