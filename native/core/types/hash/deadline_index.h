// An index of items by deadline. It is used for the fields of a hash, and for the hashes of a database that
// have expiring fields.
//
// It holds pointers to the items, which must be 8-aligned and below 2^48, and which store their own
// deadlines. The index is one word, whose form depends on the number of items:
//
//   empty     0
//   one       the item itself
//   a leaf    up to 64 unordered items, in an array of exactly that length (rounded to a size class)
//   a tree    a root of pages of leaves; pages and root are sorted arrays of (lower bound, child)
//
//   A child's items are at or above its bound, and below the next child's bound.                      (I1)
//   The bound of a page is that of its first leaf.                                                    (I2)
//   Of two adjacent leaves in a page, or two adjacent pages, at least one is a quarter full, or
//   together they would fill more than three quarters of one.                                         (I3)
//
// Items are ordered by (deadline, address), so even a million items with the same deadline spread over many
// leaves. Leaves are unordered, so adding an item reads the other items' deadlines only when the leaf splits.
// That amortizes to two cache misses per item added. Searching a leaf for a pointer reads no item. When the
// last leaf is full and a later item arrives, a new leaf is started instead of splitting, so ascending
// deadlines fill their leaves.
//
// Three levels are enough: with a million items the root is about 10 KB, and one change in a thousand shifts
// part of it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <limits>
#include <utility>

namespace kvasir {

class Relocator;

class DeadlineTree {
 public:
  // Returns the deadline of an indexed item.
  using DeadlineOf = int64_t (*)(const void* item);
  static constexpr int64_t kNever = std::numeric_limits<int64_t>::max();

  DeadlineTree() = default;
  DeadlineTree(DeadlineTree&& other) noexcept : word_(std::exchange(other.word_, 0)) {}
  DeadlineTree& operator=(DeadlineTree&& other) noexcept {
    std::swap(word_, other.word_);
    return *this;
  }
  DeadlineTree(const DeadlineTree&) = delete;
  DeadlineTree& operator=(const DeadlineTree&) = delete;
  ~DeadlineTree() { clear(); }

  [[nodiscard]] bool empty() const { return word_ == 0; }
  // Empties the index without freeing the items.
  void clear();
  // Heap bytes, excluding this object.
  [[nodiscard]] size_t bytes() const;

  void add(void* item, int64_t deadline, DeadlineOf of);
  // Does not dereference the item, which may have been freed.
  void remove(const void* item, int64_t deadline);
  // Moves up to `max` items whose deadline is before `time` to `out`, earliest leaf first. Returns the count.
  size_t take_before(int64_t time, void** out, size_t max, DeadlineOf of);
  // The earliest deadline; kNever if there is none.
  int64_t earliest(DeadlineOf of) const;
  // Relocates one page with its leaves and advances *page_at. After the last page, resets *page_at and
  // returns false.
  bool defrag(size_t* page_at, Relocator& relocator);

 private:
  // The sort key.
  struct Key {
    int64_t deadline;
    uint64_t item;
    friend bool operator<(const Key& a, const Key& b) {
      return a.deadline != b.deadline ? a.deadline < b.deadline : a.item < b.item;
    }
  };
  struct Child {
    Key from;
    uint64_t word;  // a Leaf word in a page, a Node* in the root
  };
  struct Node;
  class Leaf;

  [[nodiscard]] unsigned kind() const { return static_cast<unsigned>(word_ & kKindMask); }
  [[nodiscard]] Node* root() const;
  void set_root(Node* root);
  void grow_tree(void* item, const Key& key, DeadlineOf of);
  // Splits the given full leaf and adds the item.
  void split(size_t page_at, size_t leaf_at, void* item, const Key& key, DeadlineOf of);
  void insert_leaf(size_t page_at, size_t leaf_at, const Child& leaf);
  // After a removal from the given leaf: frees or merges leaves and pages that have become too small.
  void settle(size_t page_at, size_t leaf_at);
  void collapse();

  static constexpr uint64_t kKindMask = 7;
  static constexpr unsigned kOne = 1, kLeaf = 2, kTree = 3;

  uint64_t word_ = 0;
};

// The typed index. Traits::deadline(const T*) returns an item's deadline.
template <class T, class Traits>
class DeadlineIndex {
 public:
  static constexpr int64_t kNever = DeadlineTree::kNever;

  [[nodiscard]] bool empty() const { return tree_.empty(); }
  [[nodiscard]] size_t bytes() const { return tree_.bytes(); }
  void clear() { tree_.clear(); }

  void add(T* item) { tree_.add(item, Traits::deadline(item), &of); }
  // `deadline` must be the one that the item was added with.
  void remove(const T* item, int64_t deadline) { tree_.remove(item, deadline); }
  size_t take_before(int64_t time, T** out, size_t max) {
    return tree_.take_before(time, reinterpret_cast<void**>(out), max, &of);
  }
  // The earliest deadline; DeadlineTree::kNever if there is none. Reads at most 64 items.
  int64_t earliest() const { return tree_.earliest(&of); }
  bool defrag(size_t* page_at, Relocator& relocator) { return tree_.defrag(page_at, relocator); }

 private:
  static int64_t of(const void* item) { return Traits::deadline(static_cast<const T*>(item)); }
  DeadlineTree tree_;
};

}  // namespace kvasir
