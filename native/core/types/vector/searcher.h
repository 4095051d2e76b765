// Walks through a graph toward one vector.
#pragma once

#include <span>
#include <vector>

#include "base/threads/time_slice.h"
#include "types/vector/graph.h"

namespace kvasir::vec {

class Searcher {
 public:
  // Only a query has yield points. Linking measures in Space::for_linking().
  enum class Purpose : uint8_t { kLinking, kQuery };

  // A walk steps from a vector to a copy of it at most `most_copies` times, so that many copies do not crowd
  // out all other nodes.
  Searcher(const Graph& graph, Space::View target, size_t most_copies, Purpose purpose);
  ~Searcher();
  Searcher(const Searcher&) = delete;
  Searcher& operator=(const Searcher&) = delete;

  // Descends from the graph's entry, and returns the nodes at which to start a walk of `effort` in `layer`.
  [[nodiscard]] std::vector<Neighbor> descend(unsigned layer, size_t effort);
  // Replaces the starting nodes in `found` by the `effort` nearest ones of the layer that the filter accepts,
  // nearest first. Returns false, with `found` unspecified, if that would visit more than `budget` nodes.
  bool walk(unsigned layer, size_t effort, std::vector<Neighbor>* found, Filter* filter = nullptr,
            size_t budget = SIZE_MAX);
  // Walks may use estimates. This leaves in their result those that may be among the nearest `count`, with
  // exact distances and in no order. False: the estimates were too coarse, so the last walk must be repeated
  // from `found`. All walks are exact from then on.
  bool confirm(size_t count, std::vector<Neighbor>* found);

 private:
  // Returns false if the node was marked already.
  bool mark(Id id);
  [[nodiscard]] float distance(Id id) const {
    return graph_.walking_distance(space_, target_, sketch_.empty() ? nullptr : sketch_.data(), id);
  }
  // Makes the distances exact, and returns the largest change.
  float correct(std::span<Neighbor> neighbors) const;
  // Calls visit(neighbor) for each id, and fetches the vectors ahead of their use.
  template <class F>
  void measure(std::span<const Id> ids, const F& visit) const;

  const Graph& graph_;
  const Space& space_;
  const Space::View target_;
  std::vector<uint8_t> sketch_;  // of the target; empty: distances are exact
  const size_t most_copies_;
  const Purpose purpose_;
  FlatArray<uint64_t> marks_;  // a bit for each id
  std::vector<Id> marked_;
};

}  // namespace kvasir::vec
