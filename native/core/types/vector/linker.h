// Chooses the links of one layer of a graph, and keeps them mutual.
#pragma once

#include <span>
#include <vector>

#include "types/vector/graph.h"

namespace kvasir::vec {

class Linker {
 public:
  Linker(Graph* graph, unsigned layer) : graph_(*graph), layer_(layer) {}

  // Links a node to a diverse choice of the candidates, which are sorted by their distance from it.
  void attach(Id id, std::span<const Neighbor> candidates);
  // Removes a node's links, and links its neighbors with each other instead.
  void detach(Id id);

 private:
  // Whether a full node must take a new link even if that is the worst of its links.
  enum class Insist : uint8_t { kNo, kYes };

  struct Drop {
    Id id;
    bool needed;  // the link may be the only way to that node
  };

  bool try_link(Id id, Neighbor to, Insist insist);
  [[nodiscard]] Drop link_to_drop(Id full, Neighbor newcomer, Insist insist) const;
  [[nodiscard]] bool covered(Neighbor far, std::span<const Neighbor> nearer) const;
  void bridge(std::span<const Id> group);

  void link(Id a, Id b);
  void unlink(Id a, Id b);
  [[nodiscard]] size_t degree(Id id) const { return graph_.links(id, layer_).size(); }
  [[nodiscard]] bool full(Id id) const { return degree(id) >= graph_.capacity(layer_); }
  // A node keeps this many links, even if others would make better use of its neighbors.
  [[nodiscard]] size_t least_degree() const { return std::max<size_t>(graph_.capacity(layer_) / 8, 1); }
  [[nodiscard]] float distance(Id a, Id b) const {
    return graph_.walking_distance(graph_.linking_space_, graph_.view(a),
                                   graph_.sketch_bytes_ != 0 ? graph_.sketch(a) : nullptr, b);
  }

  Graph& graph_;
  const unsigned layer_;
};

}  // namespace kvasir::vec
