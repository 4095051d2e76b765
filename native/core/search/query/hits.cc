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

Hits::Layer::Layer(const Query& query, const Index& of, const Overlay* overlay, Work& work)
    : index(of), scorer(query.scorer, of, overlay) {
  for (const VectorSearch& range : query.vector_ranges)
    ranges.push_back(in_order_of_id(find_within_radius(index, range, work), work));
  matcher = make_matcher(query.filter, index, ranges, work);
}

// Merges the sorted lists that find(const Layer&) returns.
template <class F>
auto Hits::from_all_layers(const F& find) const {
  auto found = find(main_);
  if (!changed_) return found;
  const auto more = find(*changed_);
  const auto middle = found.insert(found.end(), more.begin(), more.end());
  std::inplace_merge(found.begin(), middle, found.end(), [&](const auto& a, const auto& b) {
    work_.spend();
    return a < b;
  });
  return found;
}

Hits::Hits(const Query& query, const KeyView& view, Work& work, size_t wanted, const Scope* scope)
    : query_(query),
      work_(work),
      scope_(scope),
      overlay_(view.overlay()),
      main_(query, view.index(), overlay_, work) {
  if (overlay_ != nullptr) changed_ = std::make_unique<Layer>(query, overlay_->index(), overlay_, work);
  if (query.nearest) {
    const VectorSearch& search = *query.nearest;
    std::vector<vec::Neighbor> found =
        from_all_layers([&](const Layer& layer) { return nearest_in(layer, search); });
    found.resize(std::min(found.size(), search.count));
    for (const vec::Neighbor neighbor : found) ids_.push_back(neighbor.id);
    nearest_ = in_order_of_id(found, work);
    total_ = ids_.size();
  } else if (scope == nullptr && query.filter.kind == Clause::Kind::kAll && !has_scores()) {
    ids_ = from_all_layers([&](const Layer& layer) { return first_documents(layer, wanted); });
    ids_.resize(std::min(ids_.size(), wanted));
    total_ = overlay_ != nullptr ? overlay_->documents() : view.index().documents().size();
  } else {
    ids_ = from_all_layers([&](const Layer& layer) { return collect(layer); });
    total_ = ids_.size();
  }
  if (query.scorer != Scorer::Kind::kBm25StdNorm || ids_.empty()) return;
  keep_scores();
  if (const double highest = std::ranges::max(scores_); highest > 0 && std::isfinite(highest)) {
    for (double& score : scores_) score /= highest;
  }
}

Ids Hits::collect(const Layer& layer) const {
  Ids ids = layer.matcher->collect();
  if (changed_) {
    std::erase_if(ids, [&](Id id) {
      work_.spend();
      return &layer_of(id) != &layer;
    });
  }
  if (scope_ == nullptr) return ids;
  const ScopeFilter filter(*scope_, layer.index, work_);
  std::erase_if(ids, [&](Id id) { return !filter.contains(id); });
  return ids;
}

Ids Hits::first_documents(const Layer& layer, size_t wanted) const {
  const IdTable<Document>& documents = layer.index.documents();
  Ids ids;
  for (Id id = documents.next(0); id != kNoId && ids.size() < wanted; id = documents.next(size_t{id} + 1)) {
    work_.spend();
    if (&layer_of(id) == &layer) ids.push_back(id);
  }
  return ids;
}

std::vector<vec::Neighbor> Hits::nearest_in(const Layer& layer, const VectorSearch& search) const {
  if (search.count == 0) return {};
  const Clause::Kind kind = query_.filter.kind;
  if (scope_ == nullptr && (kind == Clause::Kind::kAll || kind == Clause::Kind::kOptional))
    return find_nearest(layer.index, search, nullptr, work_, &layer == &main_ ? overlay_ : nullptr);
  const Ids candidates = collect(layer);
  if (candidates.empty()) return {};
  return find_nearest(layer.index, search, &candidates, work_);
}

WordSet Hits::words() const {
  WordSet words;
  main_.matcher->list_words(&words);
  if (changed_) changed_->matcher->list_words(&words);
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
  const Layer& layer = layer_of(id);
  if (!main_.matcher->has_words()) return layer.index.document(id).score;
  double score = layer.scorer.total(layer.matcher->score(id, layer.scorer), layer.index.document(id), work_);
  if (layer.scorer.prefers_near_words()) score /= layer.matcher->spread(id);
  // Nested weights can overflow, and then be multiplied by 0.
  return std::isnan(score) ? 0 : score;
}

std::optional<float> Hits::distance(const VectorSearch& search, Id id) const {
  const bool is_nearest = query_.nearest && &search == &*query_.nearest;
  const Neighbors& found =
      is_nearest ? nearest_ : layer_of(id).ranges[static_cast<size_t>(&search - query_.vector_ranges.data())];
  const auto it = std::ranges::lower_bound(found, id, {}, &vec::Neighbor::id);
  return it != found.end() && it->id == id ? std::optional(it->distance) : std::nullopt;
}

}  // namespace kvasir::search
