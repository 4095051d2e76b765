// The connected parts of a graph, as a disjoint-set forest.
#pragma once

#include <utility>

#include "search/index/id_table.h"

namespace kvasir::search {

class ConnectedParts {
 public:
  // Every id is below `id_limit`.
  explicit ConnectedParts(size_t id_limit) : parents_(id_limit, kNoId), sizes_(id_limit, 1) {}

  // All nodes are added before the first join().
  void add(Id id) { parents_[id] = id; }
  [[nodiscard]] bool contains(Id id) const { return id < parents_.size() && parents_[id] != kNoId; }

  // Does nothing unless both have been added.
  void join(Id a, Id b) {
    if (!contains(a) || !contains(b)) return;
    a = root_of(a);
    b = root_of(b);
    if (a == b) return;
    if (sizes_[a] < sizes_[b]) std::swap(a, b);
    parents_[b] = a;
    sizes_[a] += sizes_[b];
    if (largest_ == kNoId || sizes_[a] > sizes_[largest_]) largest_ = a;
  }

  // A node that was joined with no other is in no part.
  [[nodiscard]] bool is_in_largest(Id id) const { return contains(id) && root_of(id) == largest_; }

 private:
  [[nodiscard]] Id root_of(Id id) const {
    while (parents_[id] != id) id = parents_[id];
    return id;
  }

  Vector<Id> parents_;      // kNoId: not added
  Vector<uint32_t> sizes_;  // by root
  Id largest_ = kNoId;      // a root
};

}  // namespace kvasir::search
