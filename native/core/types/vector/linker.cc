#include "types/vector/linker.h"

#include <algorithm>
#include <numeric>
#include <tuple>

#include "base/prefetch.h"

namespace kvasir::vec {

namespace {

// Work that is quadratic in the number of links looks at no more than this many at a time.
constexpr size_t kMostCompared = 64;

}  // namespace

void Linker::link(Id a, Id b) {
  graph_.append_link(a, layer_, b);
  graph_.append_link(b, layer_, a);
}

void Linker::unlink(Id a, Id b) {
  graph_.erase_link(a, layer_, b);
  graph_.erase_link(b, layer_, a);
}

// A link is covered if a walk can get to its end by way of a nearer one. Copies of a vector cover each other,
// or they would use up each other's links and form an island.
bool Linker::covered(Neighbor far, std::span<const Neighbor> nearer) const {
  return std::ranges::any_of(nearer.first(std::min(nearer.size(), kMostCompared)), [&](Neighbor near) {
    if (near.distance == far.distance && graph_.same_vector(near.id, far.id)) return true;
    return distance(near.id, far.id) < far.distance;
  });
}

// Prefers the longest covered link: a long link that is not covered may be the only one to another cluster.
// The result may be the newcomer.
Linker::Drop Linker::link_to_drop(Id full, Neighbor newcomer, Insist insist) const {
  const std::span<const Id> ids = graph_.links(full, layer_);
  for (const Id id : ids)
    prefetch(graph_.sketch_bytes_ != 0 ? graph_.sketch(id) : graph_.view(id).components);
  std::vector<Neighbor> links = {newcomer};
  links.reserve(ids.size() + 1);
  for (const Id id : ids) links.push_back({distance(full, id), id});
  std::sort(links.begin(), links.end());

  const auto has_copy = [&](size_t i) { return links[i - 1].distance == links[i].distance; };
  Id longest = newcomer.id;
  size_t tested = 0;
  for (size_t i = links.size(); i-- > 0 && tested < kMostCompared;) {
    const Id id = links[i].id;
    if (id == newcomer.id ? insist == Insist::kYes : degree(id) <= least_degree()) continue;
    if (tested++ == 0) longest = id;
    if (covered(links[i], std::span(links).first(i))) return {id, has_copy(i)};
  }
  return {longest, true};
}

bool Linker::try_link(Id id, Neighbor to, Insist insist) {
  if (full(to.id)) {
    const Drop drop = link_to_drop(to.id, {to.distance, id}, insist);
    if (drop.id == id) return false;
    unlink(to.id, drop.id);
    if (drop.needed && !graph_.linked(id, layer_, drop.id)) link(id, drop.id);
  }
  link(id, to.id);
  return true;
}

void Linker::attach(Id id, std::span<const Neighbor> candidates) {
  std::vector<Neighbor> chosen;
  for (const Neighbor candidate : candidates) {
    if (degree(id) >= graph_.degree()) return;
    if (candidate.id == id) continue;
    const Insist insist = chosen.size() < least_degree() ? Insist::kYes : Insist::kNo;
    if (graph_.linked(id, layer_, candidate.id) ||
        (!covered(candidate, chosen) && try_link(id, candidate, insist)))
      chosen.push_back(candidate);
  }
  for (const Neighbor candidate : candidates) {
    if (degree(id) >= least_degree()) return;
    if (candidate.id != id && !graph_.linked(id, layer_, candidate.id)) try_link(id, candidate, Insist::kYes);
  }
  // A node without links could never be found, so a neighbor exceeds its capacity instead.
  const auto other = std::ranges::find_if(candidates, [&](Neighbor n) { return n.id != id; });
  if (degree(id) == 0 && other != candidates.end()) link(id, other->id);
}

void Linker::detach(Id id) {
  const std::span<const Id> links = graph_.links(id, layer_);
  const std::vector<Id> neighbors(links.begin(), links.end());
  for (const Id neighbor : neighbors) unlink(id, neighbor);
  // Consecutive groups share a node.
  for (size_t at = 0; at + 1 < neighbors.size(); at += kMostCompared - 1)
    bridge(std::span(neighbors).subspan(at, std::min(kMostCompared, neighbors.size() - at)));
}

// Adds the shortest links that connect the group (Kruskal's algorithm), so that a removal never splits the
// graph. Then nodes with few links replace the one that they lost.
void Linker::bridge(std::span<const Id> group) {
  struct Pair {
    float distance;
    uint8_t a, b;
  };
  std::vector<uint8_t> part(group.size());
  std::iota(part.begin(), part.end(), 0);
  const auto join = [&](uint8_t a, uint8_t b) {
    std::ranges::replace(part, uint8_t{part[a]}, uint8_t{part[b]});
  };
  std::vector<Pair> pairs;
  const auto size = static_cast<uint8_t>(group.size());
  for (uint8_t a = 0; a < size; a++) {
    for (uint8_t b = 0; b < a; b++) {
      if (!graph_.linked(group[a], layer_, group[b])) {
        pairs.push_back({distance(group[a], group[b]), a, b});
      } else if (part[a] != part[b]) {
        join(a, b);
      }
    }
  }
  std::ranges::sort(pairs, {}, [](const Pair& p) { return std::tuple(p.distance, p.a, p.b); });

  std::vector<bool> replaced(group.size());
  const auto add_links = [&](const auto& wanted) {
    for (const auto [_, a, b] : pairs) {
      if (!wanted(a, b) || graph_.linked(group[a], layer_, group[b])) continue;
      link(group[a], group[b]);
      join(a, b);
      replaced[a] = replaced[b] = true;
    }
  };
  const auto have_room = [&](uint8_t a, uint8_t b) { return !full(group[a]) && !full(group[b]); };
  const auto is_short = [&](uint8_t a) {
    return !replaced[a] && degree(group[a]) < graph_.capacity(layer_) / 2;
  };
  add_links([&](uint8_t a, uint8_t b) { return part[a] != part[b] && have_room(a, b); });
  add_links([&](uint8_t a, uint8_t b) { return part[a] != part[b]; });
  add_links([&](uint8_t a, uint8_t b) { return (is_short(a) || is_short(b)) && have_room(a, b); });
}

}  // namespace kvasir::vec
