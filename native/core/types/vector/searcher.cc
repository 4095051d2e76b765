#include "types/vector/searcher.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "base/prefetch.h"
#include "types/vector/sketch.h"

namespace kvasir::vec {

namespace {

constexpr size_t kCacheLine = 64;

// The CPU's own prefetcher follows a long vector once its start is being read.
void prefetch_vector(const uint8_t* vector, size_t bytes) {
  constexpr size_t kMostBytes = 1024;
  for (size_t at = kCacheLine; at < std::min(bytes, kMostBytes); at += kCacheLine) prefetch(vector + at);
  prefetch(vector + bytes - 1);
}

void prefetch_components(const Graph& graph, Id id) {
  const uint8_t* const components = graph.view(id).components;
  prefetch(components);
  prefetch_vector(components, graph.space().component_bytes());
}

// The nearest of the neighbors that it is offered, as a heap with the farthest on top.
class Nearest {
 public:
  explicit Nearest(size_t limit) : limit_(limit) {}

  [[nodiscard]] bool full() const { return heap_.size() == limit_; }
  [[nodiscard]] Neighbor farthest() const { return heap_.front(); }
  // A tie does not count, so that a walk among equal vectors ends.
  [[nodiscard]] bool improved_by(float distance) const { return !full() || distance < farthest().distance; }
  void offer(Neighbor neighbor) {
    if (!full()) {
      heap_.push_back(neighbor);
      std::push_heap(heap_.begin(), heap_.end());
    } else if (neighbor < farthest()) {
      replace_farthest(neighbor);
    }
  }
  std::vector<Neighbor> take_sorted() {
    YieldPoints points;
    constexpr size_t kSortedAtOnce = 16384;
    auto end = heap_.end();
    for (; static_cast<size_t>(end - heap_.begin()) > kSortedAtOnce; --end, points.pass())
      std::pop_heap(heap_.begin(), end);
    std::sort(heap_.begin(), end);
    return std::move(heap_);
  }

 private:
  void replace_farthest(Neighbor neighbor) {
    size_t at = 0;
    for (size_t child = 1; child < limit_; child = 2 * at + 1) {
      if (child + 1 < limit_) child += heap_[child] < heap_[child + 1] ? 1 : 0;
      if (!(neighbor < heap_[child])) break;
      heap_[at] = heap_[child];
      at = child;
    }
    heap_[at] = neighbor;
  }

  size_t limit_;
  std::vector<Neighbor> heap_;
};

// Compares a query with vectors one by one.
class ExactScan {
 public:
  ExactScan(const Graph& graph, const Query& query) : graph_(graph), query_(query), nearest_(query.count) {}

  void offer(Neighbor neighbor) {
    if (neighbor.distance <= query_.radius) nearest_.offer(neighbor);
  }
  // The distance is computed one call later, when the vector has been fetched.
  void consider(Id id) {
    points_.pass();
    if (query_.filter != nullptr && !query_.filter->accepts(id)) return;
    prefetch_components(graph_, id);
    measure_held();
    held_ = id;
  }
  std::vector<Neighbor> finish() {
    measure_held();
    return nearest_.take_sorted();
  }

 private:
  void measure_held() {
    const Space& space = graph_.space();
    if (held_ != kNoId) offer({space.distance(space.view(query_.vector), graph_.view(held_)), held_});
  }

  const Graph& graph_;
  const Query& query_;
  Nearest nearest_;
  YieldPoints points_;
  Id held_ = kNoId;
};

// The linked vectors that answer the query, among others. Nothing if a scan is cheaper or a walk falls short.
std::optional<std::vector<Neighbor>> walk_for(const Graph& graph, const Query& query) {
  if (query.exact || graph.height() == 0 || (query.candidates && query.filter == nullptr))
    return std::nullopt;
  // Visiting a node costs about twice as much as scanning it. A walk visits several nodes for each that it
  // keeps, and more by the share that the filter rejects.
  constexpr size_t kVisitsPerKept = 4;
  const size_t scanned =
      std::clamp<size_t>(query.candidates ? query.candidates->size() : SIZE_MAX, 1, graph.size());
  const size_t budget = scanned / 2;
  const size_t most_effort = budget / kVisitsPerKept * scanned / graph.size();
  const bool bounded = query.radius < std::numeric_limits<float>::infinity();

  // Within a radius, the effort grows until half of the kept nodes are outside it or not needed.
  size_t effort = std::max({query.effort, bounded ? 0 : query.count, size_t{2}});
  if (effort > most_effort) return std::nullopt;
  Searcher searcher(graph, graph.space().view(query.vector), query.filter != nullptr ? SIZE_MAX : query.count,
                    Searcher::Purpose::kQuery);
  std::vector<Neighbor> found = searcher.descend(0, effort);
  while (effort <= most_effort) {
    if (!searcher.walk(0, effort, &found, query.filter, budget) || found.size() < effort) break;
    if (effort < query.count && found[effort / 2].distance <= query.radius) {
      effort *= 2;
    } else if (searcher.confirm(query.count, &found)) {
      return found;
    }
  }
  return std::nullopt;
}

}  // namespace

Searcher::Searcher(const Graph& graph, Space::View target, size_t most_copies, Purpose purpose)
    : graph_(graph),
      space_(purpose == Purpose::kLinking ? graph.linking_space_ : graph.space_),
      target_(target),
      sketch_(graph.sketch_bytes_),
      most_copies_(most_copies),
      purpose_(purpose) {
  if (!sketch_.empty()) write_sketch(graph.space(), target, sketch_.data());
  marks_.swap(graph.spare_marks_);
  marks_.resize(graph.nodes_.limit() / 64);
}

Searcher::~Searcher() { marks_.swap(graph_.spare_marks_); }

bool Searcher::mark(Id id) {
  uint64_t& word = marks_[id / 64];
  const uint64_t bit = uint64_t{1} << id % 64;
  const bool fresh = (word & bit) == 0;
  word |= bit;
  return fresh;
}

template <class F>
void Searcher::measure(std::span<const Id> ids, const F& visit) const {
  constexpr size_t kAhead = 2;
  // The tail, which a kept node's visit reads, follows a vector and precedes a sketch.
  const size_t bytes = sketch_.empty() ? graph_.space().stored_bytes() + sizeof(Graph::Tail)
                                       : sizeof(Graph::Tail) + sketch_.size();
  const auto read_at = [&](Id id) {
    return sketch_.empty() ? graph_.view(id).components : graph_.sketch(id) - sizeof(Graph::Tail);
  };
  for (const Id id : ids) prefetch(read_at(id));
  for (size_t i = 0; i < std::min(kAhead, ids.size()); i++) prefetch_vector(read_at(ids[i]), bytes);
  for (size_t i = 0; i < ids.size(); i++) {
    if (i + kAhead < ids.size()) prefetch_vector(read_at(ids[i + kAhead]), bytes);
    visit(Neighbor{distance(ids[i]), ids[i]});
  }
}

float Searcher::correct(std::span<Neighbor> neighbors) const {
  const Space& space = graph_.space();
  float largest = 0;
  YieldPoints points;
  for (size_t i = 0; i < neighbors.size(); i++) {
    if (i + 1 < neighbors.size()) prefetch_components(graph_, neighbors[i + 1].id);
    const float exact = space.distance(target_, graph_.view(neighbors[i].id));
    largest = std::max(largest, std::fabs(std::exchange(neighbors[i].distance, exact) - exact));
    if (purpose_ == Purpose::kQuery) points.pass();
  }
  return largest;
}

// The errors of the first estimates tell how large those of the others may be.
bool Searcher::confirm(size_t count, std::vector<Neighbor>* found) {
  if (sketch_.empty()) return true;
  constexpr size_t kLeastSample = 8;
  constexpr float kMarginInErrors = 3;
  const std::span<Neighbor> all = *found;
  const float last_wanted = all[std::min(count, all.size()) - 1].distance;
  const float spread = all.back().distance - all[(all.size() - 1) / 2].distance;
  const size_t sample = std::min(std::max(count, kLeastSample), all.size());
  const float error = correct(all.first(sample));
  if (!(error < spread)) {
    correct(all.subspan(sample));
    sketch_.clear();
    return false;
  }
  size_t end = sample;
  while (end < all.size() && all[end].distance <= last_wanted + kMarginInErrors * error) end++;
  correct(all.subspan(sample, end - sample));
  found->resize(end);
  return true;
}

// A greedy descent, with one node, often ends in the wrong one of several distant clusters.
std::vector<Neighbor> Searcher::descend(unsigned layer, size_t effort) {
  std::vector<Neighbor> found = {{distance(graph_.entry_), graph_.entry_}};
  for (unsigned above = graph_.height() - 1; above > layer; above--)
    walk(above, std::max<size_t>(effort / 8, 1), &found);
  return found;
}

bool Searcher::walk(unsigned layer, size_t effort, std::vector<Neighbor>* found, Filter* filter,
                    size_t budget) {
  const auto farther = [](Neighbor a, Neighbor b) { return b < a; };
  Nearest nearest(effort);
  std::vector<Neighbor> frontier;  // a heap with the nearest on top
  const auto visit = [&](Neighbor n) {
    if (!nearest.improved_by(n.distance)) return;
    const uint32_t* const links = graph_.tail(n.id).links;
    prefetch(links);
    prefetch(links + kCacheLine / sizeof(Id));
    frontier.push_back(n);
    std::push_heap(frontier.begin(), frontier.end(), farther);
    if (filter == nullptr || filter->accepts(n.id)) nearest.offer(n);
  };
  for (const Neighbor start : *found) {
    mark(start.id);
    marked_.push_back(start.id);
    visit(start);
  }
  YieldPoints points;
  size_t copies = 0;
  while (!frontier.empty() && marked_.size() <= budget) {
    const Neighbor from = frontier.front();
    if (nearest.full() && nearest.farthest().distance < from.distance) break;
    std::pop_heap(frontier.begin(), frontier.end(), farther);
    frontier.pop_back();

    const std::span<const Id> links = graph_.links(from.id, layer);
    for (const Id id : links) prefetch(graph_.nodes_.slot(id));
    const size_t first = marked_.size();
    size_t end = first;
    marked_.resize(first + links.size());
    for (const Id id : links) {  // without a branch, which could not be predicted
      marked_[end] = id;
      end += mark(id) ? 1 : 0;
    }
    marked_.resize(end);
    measure(std::span(marked_).subspan(first), [&](Neighbor n) {
      if (n.distance != from.distance || !graph_.same_vector(n.id, from.id) || copies++ < most_copies_)
        visit(n);
    });
    if (purpose_ == Purpose::kQuery) points.pass();
  }
  const bool within_budget = marked_.size() <= budget;
  for (const Id id : marked_) marks_[id / 64] = 0;
  marked_.clear();
  *found = nearest.take_sorted();
  return within_budget;
}

std::vector<Neighbor> Graph::search(const Query& query) const {
  if (query.count == 0) return {};
  ExactScan scan(*this, query);
  if (const auto found = walk_for(*this, query)) {
    for (const Neighbor neighbor : *found) scan.offer(neighbor);
    for (const Id id : pending_) scan.consider(id);
  } else if (query.candidates) {
    for (const Id id : *query.candidates) {
      if (contains(id)) scan.consider(id);
    }
  } else {
    for (Id id = next(0); id != kNoId; id = next(id + 1)) scan.consider(id);
  }
  return scan.finish();
}

}  // namespace kvasir::vec
