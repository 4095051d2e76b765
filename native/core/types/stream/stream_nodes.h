// The nodes of a stream, indexed by the id of their first entry.
//
// The last node, which takes the appends, is stored separately: most streams have no other node, and longer
// streams can append without a search. The other nodes are in a B+-tree. Nodes are added at the end, except
// from an RDB file or after XSETID lowered the last id, and are mostly removed at the front.
#pragma once

#include <cstddef>
#include <cstdint>

#include "types/listpack.h"
#include "types/stream/btree.h"
#include "types/stream/stream_id.h"

namespace kvasir {

// BTree traits for a map from stream ids to V.
template <class V>
struct StreamIdTraits {
  using Key = StreamId;
  using Value = V;
  using Probe = StreamId;
  static const StreamId& probe(const StreamId& id) { return id; }
  static bool below(const StreamId& a, const StreamId& b) { return wide(a) < wide(b); }
  static bool not_above(const StreamId& a, const StreamId& b) { return wide(a) <= wide(b); }

 private:
  static unsigned __int128 wide(const StreamId& id) {
    return static_cast<unsigned __int128>(id.ms) << 64 | id.seq;
  }
};

class StreamNodes {
  using Tree = BTree<StreamIdTraits<void*>>;

 public:
  // A reference to a node. Valid until a node is added or removed.
  class Place {
   public:
    Place() = default;
    explicit operator bool() const { return nodes_ != nullptr; }
    [[nodiscard]] const StreamId& id() const { return in_tree_ ? in_tree_.key() : nodes_->last_id_; }
    [[nodiscard]] ListpackView listpack() const {
      return ListpackView(in_tree_ ? in_tree_.value() : nodes_->last_);
    }
    void next() {
      if (in_tree_) {
        in_tree_.next();
      } else {
        nodes_ = nullptr;
      }
    }
    void prev() {
      if (in_tree_) {
        in_tree_.prev();
      } else {
        in_tree_ = nodes_->tree_.last();
      }
      if (!in_tree_) nodes_ = nullptr;
    }

   private:
    friend class StreamNodes;
    Place(const StreamNodes* nodes, const Tree::Place& in_tree) : nodes_(nodes), in_tree_(in_tree) {}
    const StreamNodes* nodes_ = nullptr;
    Tree::Place in_tree_;  // none: the last node
  };

  StreamNodes() = default;
  StreamNodes(const StreamNodes&) = delete;
  StreamNodes& operator=(const StreamNodes&) = delete;
  // Frees the listpacks.
  ~StreamNodes();

  [[nodiscard]] size_t size() const { return last_ == nullptr ? 0 : tree_.size() + 1; }
  // Memory of the index.
  [[nodiscard]] size_t bytes() const { return tree_.bytes(); }
  // The sum of Listpack::bytes().
  [[nodiscard]] size_t listpack_bytes() const { return listpack_bytes_; }
  // The nodes that Valkey's index would have. For a long stream, it is extrapolated from the first nodes.
  [[nodiscard]] size_t radix_nodes() const;

  [[nodiscard]] Place first() const { return {last_ == nullptr ? nullptr : this, tree_.first()}; }
  [[nodiscard]] Place last() const { return {last_ == nullptr ? nullptr : this, {}}; }
  // The last node that does not begin above the id.
  [[nodiscard]] Place at_or_before(const StreamId& id) const;
  // The first node that begins above the id.
  [[nodiscard]] Place after(const StreamId& id) const;

  // Takes ownership of the listpack as a new node. Returns false if a node with that id exists.
  bool insert(const StreamId& id, const Listpack& lp);
  Listpack mutable_listpack(const Place& node) {
    return Listpack(node.in_tree_ ? node.in_tree_.value() : last_);
  }
  // Stores a node's listpack again after a change, which may have moved it. It had `bytes_before`.
  void set(const Place& node, const Listpack& lp, size_t bytes_before);
  // Removes a node. The caller must free its listpack.
  void erase(const Place& node);
  // Relocates some nodes from *id on and advances *id. At the end it resets *id and returns false.
  bool defrag(StreamId* id, Relocator& relocator);

 private:
  StreamId last_id_;
  void* last_ = nullptr;  // nullptr: there are no nodes
  Tree tree_;
  size_t listpack_bytes_ = 0;
};

}  // namespace kvasir
