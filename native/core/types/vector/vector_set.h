// Vector sets: named vectors with optional attributes, in a Graph and in a B+-tree by name.
//
// No vector of a set is pending. Every Element belongs to the tree, and is the owner of its node.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <vector>

#include "base/math/rng.h"
#include "types/collection_walk.h"
#include "types/member.h"
#include "types/stream/btree.h"
#include "types/type.h"
#include "types/vector/graph.h"
#include "types/vector/set_format.h"

namespace kvasir {

inline constexpr Type kVectorSet = Type::kVectorSet;
extern const CollectionOps kVectorSetOps;

}  // namespace kvasir

namespace kvasir::vec {

inline constexpr size_t kDefaultBuildEffort = 200;
inline constexpr size_t kMaxSetSize = size_t{1} << 30;

// Its name follows it in the same allocation.
struct Element {
  Member* attribute_bytes;  // null if it has none
  Id id;
  float range;  // SetVector::range

  [[nodiscard]] Slice name() const { return LengthPrefixed::read(reinterpret_cast<const char*>(this + 1)); }
  // Empty if it has none.
  [[nodiscard]] Slice attributes() const {
    return attribute_bytes == nullptr ? Slice("") : attribute_bytes->bytes();
  }
};

class SetWalk;

class VectorSet final : private Graph::Observer {
  struct Order {
    using Key = Element*;
    struct Value {};
    using Probe = Slice;
    static Slice probe(const Element* key) { return key->name(); }
    static bool below(const Element* key, Slice name) { return compare(key->name(), name) < 0; }
    static bool not_above(const Element* key, Slice name) { return compare(key->name(), name) <= 0; }
  };

 public:
  // key() is an element. Valid until the next change.
  using Place = BTree<Order>::Place;

  static Collection make(const SetFormat& format);
  static VectorSet& of(const Collection& c) { return *static_cast<VectorSet*>(c.data); }
  static const VectorSet& of(CollectionView c) { return *static_cast<const VectorSet*>(c.data); }
  ~VectorSet() override;

  [[nodiscard]] const SetFormat& format() const { return format_; }
  [[nodiscard]] const Graph& graph() const { return graph_; }
  [[nodiscard]] size_t size() const { return names_.size(); }
  [[nodiscard]] size_t with_attributes() const { return with_attributes_; }
  // Differs between any two sets of a process.
  [[nodiscard]] uint64_t serial() const { return serial_; }

  [[nodiscard]] const Element* find(Slice name) const;
  [[nodiscard]] const Element& element(Id id) const { return *static_cast<Element*>(graph_.owner(id)); }
  [[nodiscard]] Place at_or_after(Slice name) const { return names_.at_or_after(name); }
  [[nodiscard]] const Element& random(Rng& rng) const;
  [[nodiscard]] Slice components(Id id) const {
    return {reinterpret_cast<const char*>(graph_.vector(id)), graph_.space().component_bytes()};
  }
  // The vector's length before normalization.
  [[nodiscard]] float length(Id id) const { return graph_.space().trailer(graph_.vector(id)).length; }

  // Adds an element or replaces its vector, and returns false if it had that vector already.
  bool put(Slice name, const SetVector& vector, size_t effort);
  // Adds an element with its saved links (Graph::link_to). The name and the id must be unused.
  void restore(Id id, Slice name, const SetVector& vector, std::span<const std::vector<Id>> layers);
  // Finds neighbors for the elements that restore() has left without any.
  void link_isolated();
  // Empty attributes remove them. These two take the id of an element.
  void set_attributes(Id id, Slice attributes);
  void remove(Id id);

  // For CollectionOps.
  [[nodiscard]] Collection duplicate() const;
  [[nodiscard]] size_t bytes() const;
  [[nodiscard]] size_t charge() const { return charge_with(text_bytes_); }
  [[nodiscard]] size_t recount() const;
  [[nodiscard]] bool walked() const { return static_cast<bool>(walks_); }
  std::unique_ptr<CollectionWalk> open_walk();
  bool defrag(DefragCursor& cursor, Relocator& relocator);

 private:
  VectorSet(const SetFormat& format, const Graph& graph);

  void before_links_change(Id id) override;
  // The graph, with an observer if a walk is open. It is set for each change because the set can be moved.
  Graph& edit_graph();
  Element& edit(Id id) { return *static_cast<Element*>(graph_.owner(id)); }
  [[nodiscard]] size_t charge_with(size_t text_bytes) const;
  void add_element(Id id, Slice name, float range);
  void replace_vector(Id id, const uint8_t* stored, size_t effort);

  SetFormat format_;
  Graph graph_;
  BTree<Order> names_;
  size_t element_bytes_ = 0;  // with their attributes
  size_t text_bytes_ = 0;     // of their names and attributes
  size_t with_attributes_ = 0;
  uint64_t serial_;
  Walks<SetWalk> walks_;
};

}  // namespace kvasir::vec
