// Vectors by id, with a hierarchical navigable small world graph (HNSW; Malkov and Yashunin, 2016) for
// finding the nearest ones. Vector sets and search indexes share it. See docs/internals/vectors.md.
//
// Every link is mutual, so a removal finds all links to its node, repairs the gap and frees the node. A
// vector is *pending* from add() until it is linked; searches compare the query with every pending vector.
// Nothing is random: the same calls build the same graph on every machine.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <optional>
#include <span>
#include <vector>

#include "base/strings/strbuf.h"
#include "types/vector/node_table.h"
#include "types/vector/space.h"

namespace kvasir::vec {

inline constexpr unsigned kMaxLayers = 17;
inline constexpr size_t kMaxDegree = 4096;

struct Neighbor {
  float distance;
  Id id;
  friend bool operator<(Neighbor a, Neighbor b) {
    if (a.distance == b.distance) [[unlikely]]
      return a.id < b.id;
    return a.distance < b.distance;
  }
};

class Filter {
 public:
  virtual ~Filter() = default;
  // Called only with ids that are in the graph, possibly more than once.
  virtual bool accepts(Id id) = 0;
};

struct Query {
  const uint8_t* vector = nullptr;  // in stored form
  size_t count = 10;                // SIZE_MAX: all within `radius`
  float radius = std::numeric_limits<float>::infinity();
  size_t effort = 100;  // the candidates that a walk keeps (EF); at least `count` are kept
  bool exact = false;
  Filter* filter = nullptr;
  // If known: distinct ids that include all that `filter` accepts. A scan then visits only these. Ids that
  // are not in the graph are skipped.
  std::optional<std::span<const Id>> candidates = std::nullopt;
};

class Graph {
 public:
  // Told before the links of a node change, while the node and all its neighbors still exist.
  class Observer {
   public:
    virtual ~Observer() = default;
    virtual void before_links_change(Id id) = 0;
  };

  // kShared keeps the components of each vector in a StrBuf, to which a key may refer too.
  enum class Storage : uint8_t { kInNodes, kShared };

  // A node has about `degree` links (M, from 2 to kMaxDegree) in each layer, and twice that in layer 0. With
  // a degree of 0 nothing is ever linked or counted as pending, and every search is exact.
  Graph(const Space& space, size_t degree, Storage storage = Storage::kInNodes);
  // Not with kShared.
  Graph(const Graph& other);
  Graph& operator=(const Graph&) = delete;
  // May run on any thread. Frees about two allocations for each vector.
  ~Graph();

  [[nodiscard]] const Space& space() const { return space_; }
  [[nodiscard]] size_t degree() const { return degree_; }
  // The most links that a node has in a layer, unless the graph would otherwise come apart.
  [[nodiscard]] size_t capacity(unsigned layer) const { return layer == 0 ? 2 * degree_ : degree_; }
  [[nodiscard]] size_t size() const { return nodes_.size(); }
  [[nodiscard]] size_t pending() const { return pending_.size(); }
  // Allocated bytes without the shared buffers, all of which count in used_memory. O(1).
  [[nodiscard]] size_t bytes() const;
  void set_observer(Observer* observer) { observer_ = observer; }

  [[nodiscard]] bool contains(Id id) const { return nodes_.find(id) != nullptr; }
  // The lowest id from `from` on that is in the graph, or kNoId.
  [[nodiscard]] Id next(Id from) const { return nodes_.next(from); }
  // The highest id plus 1.
  [[nodiscard]] size_t id_limit() const { return nodes_.end(); }
  // The lowest id that is not in the graph.
  [[nodiscard]] Id unused_id() const { return nodes_.first_unused(); }
  // Valid until the id is removed or defrag() runs.
  [[nodiscard]] Space::View view(Id id) const {
    if (!is_shared()) return space_.view(nodes_.at(id));
    const SharedVector& vector = shared(id);
    return {reinterpret_cast<const uint8_t*>(vector.components->data()),
            reinterpret_cast<const uint8_t*>(&vector.trailer)};
  }
  // The same in stored form; not with kShared.
  [[nodiscard]] const uint8_t* vector(Id id) const {
    DCHECK(!is_shared());
    return nodes_.at(id);
  }
  [[nodiscard]] bool is_shared() const { return storage_ == Storage::kShared; }
  // With kShared: the graph's reference, which the caller may exchange for one to equal bytes.
  [[nodiscard]] const StrBuf*& buffer(Id id) { return shared(id).components; }
  // A word for the caller's use; null at first.
  [[nodiscard]] void* owner(Id id) const { return tail(id).owner; }
  void set_owner(Id id, void* owner) { tail(id).owner = owner; }

  // Copies a vector in stored form under an id that is not in the graph. Ids should be small: the graph takes
  // 2 bits for every id below the highest. With kShared, `components` may be a buffer that has them already.
  void add(Id id, const uint8_t* vector, const StrBuf* components = nullptr);
  // Links one pending vector, keeping `effort` candidates (EF_CONSTRUCTION). False if none was pending.
  bool link_next(size_t effort);
  void remove(Id id);

  // The nearest vectors that pass the filter, nearest first. There are fewer than `count` only if no more
  // qualify. A walk that would cost more than an exact scan gives way to one, so a narrow filter loses no
  // recall. Has yield points (base/threads/time_slice.h); while it is suspended, the graph may only be read.
  [[nodiscard]] std::vector<Neighbor> search(const Query& query) const;

  // Saving: a node's links in each of its layers. A pending node has no layers.
  [[nodiscard]] unsigned layers(Id id) const { return degree_ == 0 ? 0 : tail(id).links[0]; }
  [[nodiscard]] std::span<const Id> links(Id id, unsigned layer) const {
    const uint32_t* const words = tail(id).links;
    DCHECK(layer < words[0]);
    const uint32_t* first = words + 1 + words[0];
    for (unsigned below = 0; below < layer; below++) first += words[1 + below];
    return {first, words[1 + layer]};
  }
  // The number of layers in the graph.
  [[nodiscard]] unsigned height() const { return entry_ == kNoId ? 0 : layers(entry_); }

  // Loading links that may be out of date: add() vectors and restore_links() of any of them, in any order,
  // then call finish_restore() until it returns true. No other change or search may come in between.
  //
  // Gives a pending node from 1 to kMaxLayers layers. The links need not be valid.
  void restore_links(Id id, std::span<const std::vector<Id>> layers);
  // Checks up to `budget` nodes, and drops links that are dangling, repeated or one-way. Nodes that are left
  // without a link become pending again.
  bool finish_restore(size_t budget = SIZE_MAX);
  // The links that finish_restore() has dropped.
  [[nodiscard]] size_t dropped_links() const { return dropped_links_; }

  // Loads a graph that was saved at one moment, which stays usable throughout: gives a pending node from 1 to
  // kMaxLayers layers, and links it with those of the nodes that have that layer. A saved link is thus made
  // when its second end arrives.
  void link_to(Id id, std::span<const std::vector<Id>> layers);

  // Relocates a bounded number of allocations. `cursor` starts at 0. Returns false after the last.
  bool defrag(size_t* cursor, Relocator& relocator);
  // For tests: CHECKs every invariant.
  void verify() const;

 private:
  friend class Linker;
  friend class Searcher;

  struct SharedVector {
    const StrBuf* components;
    Space::Trailer trailer;
  };

  // A node's allocation has the vector or a SharedVector, this, and the vector's sketch if the graph has
  // sketches.
  struct Tail {
    // The number of layers, the number of links in each, and then the links, layer by layer. A pending node
    // has 0 and its position in pending_. Null if the degree is 0.
    uint32_t* links;
    void* owner;
  };

  [[nodiscard]] SharedVector& shared(Id id) const { return *reinterpret_cast<SharedVector*>(nodes_.at(id)); }
  [[nodiscard]] Tail& tail(Id id) const { return *reinterpret_cast<Tail*>(nodes_.at(id) + tail_offset_); }
  [[nodiscard]] const uint8_t* sketch(Id id) const { return nodes_.at(id) + tail_offset_ + sizeof(Tail); }
  // An estimate if there is one, and otherwise exact. `target_sketch` is null for an exact distance.
  [[nodiscard]] float walking_distance(const Space& space, Space::View target, const uint8_t* target_sketch,
                                       Id id) const;

  void add_node(Id id, const uint8_t* vector, const StrBuf* components);
  void free_node(Id id);
  void resize_links(Id id, size_t words);
  // These change one end of a link, and tell the observer.
  void append_link(Id from, unsigned layer, Id to);
  void erase_link(Id from, unsigned layer, Id to);
  void make_pending(Id id);
  // Takes a node out of pending_, and gives it empty layers.
  void give_layers(Id id, unsigned count);

  // Few graphs exceed their capacity at all. The limit keeps a damaged one from being slow.
  [[nodiscard]] size_t most_restored_links() const { return 2 * capacity(0); }
  [[nodiscard]] bool same_vector(Id a, Id b) const;
  [[nodiscard]] bool linked(Id from, unsigned layer, Id to) const;

  [[nodiscard]] Id successor_of_entry() const;

  Space space_;
  Space linking_space_ = space_.for_linking();
  size_t degree_;
  Storage storage_ = Storage::kInNodes;
  size_t tail_offset_;
  size_t sketch_bytes_;  // 0: no sketches
  NodeTable nodes_;
  FlatArray<Id> pending_;
  Id entry_ = kNoId;
  Id restore_cursor_ = 0;
  size_t dropped_links_ = 0;
  size_t node_bytes_ = 0;
  Observer* observer_ = nullptr;
  mutable FlatArray<uint64_t> spare_marks_;  // all zero; a Searcher borrows it
};

}  // namespace kvasir::vec
