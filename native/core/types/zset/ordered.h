// Members ordered by (score, bytes): a B+-tree with subtree counts, for rank queries.
//
// A member is one allocation, owned by the tree's caller, and moves only in defrag(). Leaves hold pointers
// to members, with hints of their scores (ordered_leaf.h). For each child, an inner node holds its member
// count and the score and pointer of its smallest member.
//
//   keys[i] of an inner node is the smallest member under children[i], sizes[i] the member count.      (I1)
//   Leaves are linked in order, and none is empty.                                                     (I2)
//   A node that shrinks below a quarter merges with its smaller neighbour, unless together they would
//   fill more than three quarters of a node.                                                           (I3)
//
// Nodes are 1 KB: 124 members or 31 children. A tree of one leaf allocates only what it needs. Inserting a
// new minimum or maximum into a full leaf starts a new leaf instead of halving it, so sorted input fills its
// leaves. Otherwise a full leaf first shares with a sibling, so random input fills them to about 85 %. There
// are no parent pointers: updates record their path from the root.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>
#include <span>

#include "base/check.h"
#include "base/memory/alloc.h"
#include "base/memory/relocator.h"
#include "base/prefetch.h"
#include "base/strings/slice.h"
#include "types/zset/ordered_leaf.h"

namespace kvasir {

class OrderedMembers {
  using Leaf = OrderedLeaf;
  struct Inner;

 public:
  static constexpr unsigned kLeafMax = 124;

  // A member's place; valid until the next change.
  class Place {
   public:
    Place() = default;
    explicit operator bool() const { return leaf_ != nullptr; }
    [[nodiscard]] double score() const;
    [[nodiscard]] ScoredMember* member() const;
    void next();
    void prev();
    // Prefetches the member `distance` places ahead or back.
    void prefetch_member(unsigned distance, bool back) const;

   private:
    friend class OrderedMembers;
    Place(const Leaf* leaf, unsigned at) : leaf_(leaf), at_(at) {}
    const Leaf* leaf_ = nullptr;
    unsigned at_ = 0;
  };

  OrderedMembers() = default;
  OrderedMembers(const OrderedMembers&) = delete;
  OrderedMembers& operator=(const OrderedMembers&) = delete;
  // Frees the nodes, not the members.
  ~OrderedMembers();

  [[nodiscard]] size_t size() const { return size_; }
  // Memory of the nodes.
  [[nodiscard]] size_t bytes() const { return bytes_; }

  // Precondition: m is not in the tree.
  void insert(ScoredMember* m);
  // Precondition: m is in the tree.
  void remove(const ScoredMember* m);
  // Changes the score of a member in the tree.
  void rescore(ScoredMember* m, double score);
  // Removes the members with ranks in [first, end), which must exist, one leaf at a time.
  // gone(std::span<ScoredMember* const>) receives each batch after its removal.
  template <class F>
  void remove_range(size_t first, size_t end, F&& gone);
  // Bulk-loads an empty tree from sorted members.
  void fill(std::span<ScoredMember* const> members);
  // Relocates the leaf of *rank with its ancestors, and advances *rank past it. At the end it resets *rank
  // and returns false. visit(ScoredMember*) returns the address, new or old, of each member of the leaf.
  template <class F>
  bool defrag(size_t* rank, Relocator& relocator, const F& visit);

  // rank < size().
  [[nodiscard]] Place at(size_t rank) const;
  [[nodiscard]] Place first() const { return {first_, 0}; }
  [[nodiscard]] Place last() const;
  // Precondition: m is in the tree.
  [[nodiscard]] size_t rank_of(const ScoredMember* m) const;
  // How many members satisfy below(score, member). It must be true for some prefix of the sorted members and
  // false for the rest.
  template <class Below>
  size_t count_below(Below&& below) const;
  // The same, but faster, if it is true for all lower scores than `score` and false for all higher ones.
  template <class Below>
  size_t count_below(double score, Below&& below) const;

 private:
  static constexpr unsigned kLeafLeast = 8;
  // A sibling with less room is not worth the move.
  static constexpr unsigned kMinSharedRoom = 12;
  static constexpr unsigned kInnerMax = 31;
  static constexpr unsigned kMaxHeight = 24;

  struct Inner {
    uint32_t count;
    double scores[kInnerMax];
    ScoredMember* keys[kInnerMax];
    size_t sizes[kInnerMax];
    void* children[kInnerMax];
  };
  // The inner nodes on the way to a leaf, from the root, and which child was taken.
  struct Path {
    Inner* node[kMaxHeight];
    unsigned child[kMaxHeight];
  };

  static bool before(double score, const ScoredMember* m, double other, const Slice& bytes) {
    return score != other ? score < other : compare(m->bytes(), bytes) < 0;
  }
  // How many of the node's keys satisfy `below`. With a `score`, see count_below().
  template <class Below>
  static unsigned lower(const Inner& node, std::optional<double> score, const Below& below) {
    unsigned first = 0, end = node.count;
    // The scores decide nothing in a node where all are equal to it.
    if (score && (node.scores[0] != *score || node.scores[end - 1] != *score)) {
      first = count_cheaply_below(end, [&](unsigned i) { return node.scores[i] < *score; });
      if (first == end || node.scores[first] != *score) return first;
      end = count_cheaply_below(end, [&](unsigned i) { return node.scores[i] <= *score; });
    }
    return first_not_below(first, end - first,
                           [&](unsigned i) { return below(node.scores[i], node.keys[i]); });
  }
  // Prefetches the whole child, so that the misses of its search overlap.
  static void* enter(const Inner& node, unsigned child) {
    constexpr size_t kCacheLine = 64;
    char* const bytes = static_cast<char*>(node.children[child]);
#pragma GCC unroll 16
    for (size_t at = 0; at < sizeof(Inner); at += kCacheLine) prefetch(bytes + at);
    return bytes;
  }

  Leaf* new_leaf(unsigned capacity);
  Inner* new_inner();
  void free_node(void* node);
  void free_tree(void* node, unsigned height);
  // The leaf in which `below` turns false.
  template <class Below>
  Leaf* descend(Path* path, double score, Below&& below) const;
  // Also counts the members before it.
  template <class Below>
  const Leaf* descend_counting(size_t* rank, std::optional<double> score, Below&& below) const;
  Leaf* descend_to(Path* path, size_t* rank) const;
  // Finds the leaf and index of m, which must be in the tree.
  Leaf* locate(Path* path, const ScoredMember* m, unsigned* at) const;
  // Removes n members from a leaf, starting at `at`.
  void remove_from_leaf(Path* path, Leaf* leaf, unsigned at, unsigned n);
  // Records a new smallest member for the child on the path at `level`.
  static void set_key(Path* path, unsigned level, double score, ScoredMember* m);
  // Moves some members of the full leaf on the path to a sibling. Returns false if none has room.
  bool share_with_sibling(const Path& path);
  static void put(Inner* node, unsigned at, double score, ScoredMember* key, size_t size, void* child);
  void add_child(Path* path, unsigned level, double score, ScoredMember* key, size_t size, void* child);
  void drop_child(Path* path, unsigned level, unsigned at);
  void merge_leaves(Path* path);
  void merge_inner(Path* path, unsigned level);

  void* root_ = nullptr;
  Leaf* first_ = nullptr;
  size_t size_ = 0;
  size_t bytes_ = 0;
  unsigned height_ = 0;  // levels of inner nodes above the leaves
};

inline double OrderedMembers::Place::score() const { return member()->score; }
inline ScoredMember* OrderedMembers::Place::member() const { return leaf_->member(at_); }
inline void OrderedMembers::Place::next() {
  if (++at_ < leaf_->count) return;
  leaf_ = leaf_->next;
  at_ = 0;
}
inline void OrderedMembers::Place::prev() {
  if (at_-- > 0) return;
  leaf_ = leaf_->prev;
  at_ = leaf_ == nullptr ? 0 : leaf_->count - 1;
}

inline void OrderedMembers::Place::prefetch_member(unsigned distance, bool back) const {
  const Leaf* leaf = leaf_;
  // Past either end of the leaf, continues in the neighbouring leaf, unless that leaf is too short.
  unsigned at = back ? at_ - distance : at_ + distance;
  if (at >= leaf->count) {
    if (!back) at -= leaf->count;
    leaf = back ? leaf->prev : leaf->next;
    if (leaf == nullptr) return;
    if (back) at += leaf->count;
    if (at >= leaf->count) return;
  }
  prefetch(leaf->member(at));
}

template <class Below>
const OrderedLeaf* OrderedMembers::descend_counting(size_t* rank, std::optional<double> score,
                                                    Below&& below) const {
  const void* node = root_;
  for (unsigned h = height_; h > 0; h--) {
    const auto* inner = static_cast<const Inner*>(node);
    const unsigned n = lower(*inner, score, below);
    const unsigned child = n == 0 ? 0 : n - 1;
    node = enter(*inner, child);
    for (unsigned i = 0; i < child; i++) *rank += inner->sizes[i];
  }
  return static_cast<const Leaf*>(node);
}

template <class Below>
size_t OrderedMembers::count_below(Below&& below) const {
  if (root_ == nullptr) return 0;
  size_t rank = 0;
  const Leaf* const leaf = descend_counting(&rank, std::nullopt, below);
  return rank + first_not_below(0, leaf->count,
                                [&](unsigned i) { return below(leaf->member(i)->score, leaf->member(i)); });
}

template <class Below>
size_t OrderedMembers::count_below(double score, Below&& below) const {
  if (root_ == nullptr) return 0;
  size_t rank = 0;
  const Leaf* const leaf = descend_counting(&rank, score, below);
  return rank + leaf->count_below(score, below);
}

template <class Below>
OrderedMembers::Leaf* OrderedMembers::descend(Path* path, double score, Below&& below) const {
  void* node = root_;
  for (unsigned level = 0; level < height_; level++) {
    auto* inner = static_cast<Inner*>(node);
    const unsigned n = lower(*inner, score, below);
    path->node[level] = inner;
    path->child[level] = n == 0 ? 0 : n - 1;
    node = enter(*inner, path->child[level]);
  }
  return static_cast<Leaf*>(node);
}

template <class F>
void OrderedMembers::remove_range(size_t first, size_t end, F&& gone) {
  CHECK(first <= end && end <= size_);
  for (size_t left = end - first; left > 0;) {
    Path path;
    size_t at = first;
    Leaf* leaf = descend_to(&path, &at);
    const size_t n = std::min<size_t>(left, leaf->count - at);
    ScoredMember* part[kLeafMax];
    for (size_t i = 0; i < n; i++) part[i] = leaf->member(static_cast<unsigned>(at + i));
    remove_from_leaf(&path, leaf, static_cast<unsigned>(at), static_cast<unsigned>(n));
    gone(std::span<ScoredMember* const>(part, n));
    left -= n;
  }
}

template <class F>
bool OrderedMembers::defrag(size_t* rank, Relocator& relocator, const F& visit) {
  if (*rank >= size_) {
    *rank = 0;
    return false;
  }
  Path path;
  size_t at = *rank;
  Leaf* const leaf = relocator.relocate(descend_to(&path, &at));
  void** link = &root_;
  for (unsigned level = 0; level < height_; level++) {
    *link = path.node[level] = relocator.relocate(path.node[level]);
    link = &path.node[level]->children[path.child[level]];
  }
  *link = leaf;
  (leaf->prev != nullptr ? leaf->prev->next : first_) = leaf;
  if (leaf->next != nullptr) leaf->next->prev = leaf;
  for (unsigned i = 0; i < leaf->count; i++) leaf->set_address(i, visit(leaf->member(i)));
  if (height_ > 0) set_key(&path, height_ - 1, leaf->member(0)->score, leaf->member(0));
  *rank += leaf->count - at;
  return true;
}

}  // namespace kvasir
