#include "types/zset/ordered.h"

#include <algorithm>
#include <cmath>
#include <vector>

#include "base/check.h"
#include "base/threads/time_slice.h"

namespace kvasir {

namespace {

template <class T>
void shift(T* array, unsigned from, unsigned to, unsigned n) {
  memmove(array + to, array + from, n * sizeof(T));
}

// Pairs child `i` with its smaller neighbour, and returns the index of the left one of the two. A set that is
// thinned in order has full nodes on one side and sparse ones on the other.
template <class Node>
unsigned left_of_smaller_pair(void* const* children, unsigned count, unsigned i) {
  DCHECK(count >= 2 && i < count);
  if (i == 0) return 0;
  if (i + 1 == count) return i - 1;
  const auto size = [&](unsigned at) { return static_cast<const Node*>(children[at])->count; };
  return size(i - 1) < size(i + 1) ? i - 1 : i;
}

// Compares the probes of one binary search with its target. A probe lies between the last ones below and
// above the target, so the prefix that those share with the target need not be read again.
class NarrowingComparer {
 public:
  explicit NarrowingComparer(Slice target) : target_(target) {}

  bool is_not_above(Slice probe) {
    const size_t size = std::min(probe.size, target_.size);
    if (size < kBlock) return compare(probe, target_) <= 0;
    size_t same = std::min(same_below_, same_above_);
    DCHECK(same <= size);
    while (same + kBlock <= size && memcmp(probe.data + same, target_.data + same, kBlock) == 0)
      same += kBlock;
    const bool result =
        compare({probe.data + same, probe.size - same}, {target_.data + same, target_.size - same}) <= 0;
    (result ? same_below_ : same_above_) = same;
    return result;
  }

 private:
  static constexpr size_t kBlock = 256;
  const Slice target_;
  size_t same_below_ = 0, same_above_ = 0;
};

}  // namespace

OrderedMembers::~OrderedMembers() {
  if (root_ != nullptr) free_tree(root_, height_);
}

OrderedMembers::Leaf* OrderedMembers::new_leaf(unsigned capacity) {
  Leaf* const leaf = Leaf::make(capacity);
  bytes_ += mem_usable(leaf);
  return leaf;
}

OrderedMembers::Inner* OrderedMembers::new_inner() {
  auto* inner = static_cast<Inner*>(mem_alloc(sizeof(Inner)));
  inner->count = 0;
  bytes_ += mem_usable(inner);
  return inner;
}

void OrderedMembers::free_node(void* node) {
  bytes_ -= mem_usable(node);
  mem_free(node);
}

void OrderedMembers::free_tree(void* node, unsigned height) {
  if (height > 0) {
    auto* inner = static_cast<Inner*>(node);
    for (unsigned i = 0; i < inner->count; i++) free_tree(inner->children[i], height - 1);
  }
  free_node(node);
}

// ------------------------------------------------------------------ finding

OrderedMembers::Leaf* OrderedMembers::descend_to(Path* path, size_t* rank) const {
  void* node = root_;
  for (unsigned level = 0; level < height_; level++) {
    auto* inner = static_cast<Inner*>(node);
    unsigned child = 0;
    while (*rank >= inner->sizes[child]) *rank -= inner->sizes[child++];
    path->node[level] = inner;
    path->child[level] = child;
    node = inner->children[child];
  }
  return static_cast<Leaf*>(node);
}

OrderedMembers::Place OrderedMembers::at(size_t rank) const {
  DCHECK(rank < size_);
  Path path;
  const Leaf* leaf = descend_to(&path, &rank);
  return {leaf, static_cast<unsigned>(rank)};
}

OrderedMembers::Place OrderedMembers::last() const {
  if (root_ == nullptr) return {};
  const void* node = root_;
  for (unsigned h = height_; h > 0; h--) {
    const auto* inner = static_cast<const Inner*>(node);
    node = inner->children[inner->count - 1];
  }
  const auto* leaf = static_cast<const Leaf*>(node);
  return {leaf, leaf->count - 1};
}

OrderedMembers::Leaf* OrderedMembers::locate(Path* path, const ScoredMember* m, unsigned* at) const {
  NarrowingComparer comparer(m->bytes());
  // By (I1) the member is in the last child whose smallest member is not above it.
  Leaf* const leaf = descend(path, m->score, [&](double /*score*/, const ScoredMember* x) {
    return x == m || comparer.is_not_above(x->bytes());
  });
  *at = leaf->index_of(m);
  return leaf;
}

size_t OrderedMembers::rank_of(const ScoredMember* m) const {
  Path path;
  unsigned at;
  locate(&path, m, &at);
  size_t rank = at;
  for (unsigned level = 0; level < height_; level++) {
    for (unsigned i = 0; i < path.child[level]; i++) rank += path.node[level]->sizes[i];
  }
  return rank;
}

// ------------------------------------------------------------------ adding

void OrderedMembers::put(Inner* node, unsigned at, double score, ScoredMember* key, size_t size,
                         void* child) {
  const unsigned behind = node->count - at;
  shift(node->scores, at, at + 1, behind);
  shift(node->keys, at, at + 1, behind);
  shift(node->sizes, at, at + 1, behind);
  shift(node->children, at, at + 1, behind);
  node->scores[at] = score;
  node->keys[at] = key;
  node->sizes[at] = size;
  node->children[at] = child;
  node->count++;
}

void OrderedMembers::set_key(Path* path, unsigned level, double score, ScoredMember* m) {
  for (;; level--) {
    Inner* node = path->node[level];
    const unsigned i = path->child[level];
    node->scores[i] = score;
    node->keys[i] = m;
    if (i != 0 || level == 0) return;
  }
}

// Inserts a child after the one on the path at `level`. The ancestors' counts already include its members.
void OrderedMembers::add_child(Path* path, unsigned level, double score, ScoredMember* key, size_t size,
                               void* child) {
  Inner* node = path->node[level];
  const unsigned at = path->child[level] + 1;
  if (node->count < kInnerMax) {
    put(node, at, score, key, size, child);
    return;
  }
  Inner* right = new_inner();
  const unsigned keep = at == kInnerMax ? kInnerMax : kInnerMax / 2;
  right->count = kInnerMax - keep;
  memcpy(right->scores, node->scores + keep, right->count * sizeof(double));
  memcpy(right->keys, node->keys + keep, right->count * sizeof(ScoredMember*));
  memcpy(right->sizes, node->sizes + keep, right->count * sizeof(size_t));
  memcpy(right->children, node->children + keep, right->count * sizeof(void*));
  node->count = keep;
  if (at > keep || keep == kInnerMax) {
    put(right, at - keep, score, key, size, child);
  } else {
    put(node, at, score, key, size, child);
  }
  const auto members = [](const Inner* n) {
    size_t sum = 0;
    for (unsigned i = 0; i < n->count; i++) sum += n->sizes[i];
    return sum;
  };
  if (level == 0) {
    Inner* root = new_inner();
    put(root, 0, node->scores[0], node->keys[0], members(node), node);
    put(root, 1, right->scores[0], right->keys[0], members(right), right);
    root_ = root;
    height_++;
    return;
  }
  path->node[level - 1]->sizes[path->child[level - 1]] = members(node);
  add_child(path, level - 1, right->scores[0], right->keys[0], members(right), right);
}

bool OrderedMembers::share_with_sibling(const Path& path) {
  Inner* const parent = path.node[height_ - 1];
  const unsigned i = path.child[height_ - 1];
  const size_t left_size = i > 0 ? parent->sizes[i - 1] : kLeafMax;
  const size_t right_size = i + 1 < parent->count ? parent->sizes[i + 1] : kLeafMax;
  const auto room = static_cast<unsigned>(kLeafMax - std::min(left_size, right_size));
  if (room < kMinSharedRoom) return false;
  const unsigned l = left_size < right_size ? i - 1 : i, n = room / 2;
  auto* const left = static_cast<Leaf*>(parent->children[l]);
  auto* const right = static_cast<Leaf*>(parent->children[l + 1]);
  l == i ? right->take_from(*left, left->count - n, n, 0) : left->take_from(*right, 0, n, left->count);
  parent->sizes[l] = left->count;
  parent->sizes[l + 1] = right->count;
  parent->keys[l + 1] = right->member(0);
  parent->scores[l + 1] = right->member(0)->score;
  return true;
}

void OrderedMembers::insert(ScoredMember* m) {
  DCHECK(!std::isnan(m->score));
  if (root_ == nullptr) {
    root_ = first_ = new_leaf(kLeafLeast);
    height_ = 0;
  }
  Path path;
  const Slice bytes = m->bytes();
  const auto below = [&](double score, const ScoredMember* x) { return before(score, x, m->score, bytes); };
  Leaf* leaf = descend(&path, m->score, below);
  if (leaf->count == kLeafMax && height_ > 0 && share_with_sibling(path))
    leaf = descend(&path, m->score, below);
  const unsigned at = leaf->count_below(m->score, below);
  size_++;
  for (unsigned level = 0; level < height_; level++) path.node[level]->sizes[path.child[level]]++;

  if (leaf->count == leaf->capacity && leaf->capacity < kLeafMax) {
    Leaf* wider = new_leaf(std::min(leaf->capacity * 2U, kLeafMax));
    wider->take_from(*leaf, 0, leaf->count, 0);
    free_node(leaf);
    root_ = first_ = leaf = wider;
  }
  if (leaf->count < leaf->capacity) {
    leaf->insert(at, m);
    if (at == 0 && height_ > 0) set_key(&path, height_ - 1, m->score, m);
    return;
  }

  Leaf* right = new_leaf(kLeafMax);
  const bool last = at == kLeafMax && leaf->next == nullptr;
  const bool first = at == 0 && leaf->prev == nullptr;
  const unsigned keep = last ? kLeafMax : first ? 0 : kLeafMax / 2;
  right->take_from(*leaf, keep, kLeafMax - keep, 0);
  right->next = leaf->next;
  right->prev = leaf;
  if (right->next != nullptr) right->next->prev = right;
  leaf->next = right;
  if (at > keep || keep == kLeafMax) {
    right->insert(at - keep, m);
  } else {
    leaf->insert(at, m);
  }
  if (height_ == 0) {
    Inner* root = new_inner();
    put(root, 0, leaf->member(0)->score, leaf->member(0), leaf->count, leaf);
    put(root, 1, right->member(0)->score, right->member(0), right->count, right);
    root_ = root;
    height_ = 1;
    return;
  }
  const unsigned bottom = height_ - 1;
  path.node[bottom]->sizes[path.child[bottom]] = leaf->count;
  if (at == 0) set_key(&path, bottom, m->score, m);
  add_child(&path, bottom, right->member(0)->score, right->member(0), right->count, right);
}

void OrderedMembers::fill(std::span<ScoredMember* const> members) {
  CHECK(size_ == 0);
  DCHECK(std::ranges::is_sorted(members, [](const ScoredMember* a, const ScoredMember* b) {
    return before(a->score, a, b->score, b->bytes());
  }));
  if (members.empty()) return;
  struct Child {
    void* node;
    double score;
    ScoredMember* key;
    size_t size;
  };
  std::vector<Child> level;
  Leaf* left = nullptr;
  YieldPoints points;
  for (size_t at = 0; at < members.size(); at += kLeafMax) {
    points.pass();
    const auto n = static_cast<unsigned>(std::min<size_t>(members.size() - at, kLeafMax));
    // Only a root leaf may have less than the full capacity.
    Leaf* leaf = new_leaf(members.size() <= kLeafMax ? std::max(n, kLeafLeast) : kLeafMax);
    leaf->fill(members.subspan(at, n));
    leaf->prev = left;
    (left == nullptr ? first_ : left->next) = leaf;
    left = leaf;
    level.push_back({leaf, members[at]->score, members[at], n});
  }
  for (height_ = 0; level.size() > 1; height_++) {
    std::vector<Child> above;
    for (size_t i = 0; i < level.size(); i++) {
      if (i % kInnerMax == 0) above.push_back({new_inner(), level[i].score, level[i].key, 0});
      auto* inner = static_cast<Inner*>(above.back().node);
      put(inner, inner->count, level[i].score, level[i].key, level[i].size, level[i].node);
      above.back().size += level[i].size;
    }
    level = std::move(above);
  }
  root_ = level[0].node;
  size_ = members.size();
}

// ------------------------------------------------------------------ removing

// The child's members must already be subtracted from the ancestors' counts, or moved to a sibling's.
void OrderedMembers::drop_child(Path* path, unsigned level, unsigned at) {
  Inner* node = path->node[level];
  const unsigned behind = node->count - at - 1;
  shift(node->scores, at + 1, at, behind);
  shift(node->keys, at + 1, at, behind);
  shift(node->sizes, at + 1, at, behind);
  shift(node->children, at + 1, at, behind);
  node->count--;
  if (level == 0) {
    // Collapse roots with a single child. The new root may have a single child too.
    while (height_ > 0 && static_cast<Inner*>(root_)->count == 1) {
      void* old = root_;
      root_ = static_cast<Inner*>(old)->children[0];
      height_--;
      free_node(old);
    }
    return;
  }
  if (node->count == 0) {
    free_node(node);
    drop_child(path, level - 1, path->child[level - 1]);
    return;
  }
  if (at == 0) set_key(path, level - 1, node->scores[0], node->keys[0]);
  if (node->count < kInnerMax / 4) merge_inner(path, level);
}

void OrderedMembers::merge_inner(Path* path, unsigned level) {
  Inner* parent = path->node[level - 1];
  if (parent->count < 2) return;
  const unsigned i = path->child[level - 1];
  const unsigned l = left_of_smaller_pair<Inner>(parent->children, parent->count, i);
  auto* left = static_cast<Inner*>(parent->children[l]);
  auto* right = static_cast<Inner*>(parent->children[l + 1]);
  if (left->count + right->count > kInnerMax * 3 / 4) return;
  memcpy(left->scores + left->count, right->scores, right->count * sizeof(double));
  memcpy(left->keys + left->count, right->keys, right->count * sizeof(ScoredMember*));
  memcpy(left->sizes + left->count, right->sizes, right->count * sizeof(size_t));
  memcpy(left->children + left->count, right->children, right->count * sizeof(void*));
  left->count += right->count;
  parent->sizes[l] += parent->sizes[l + 1];
  free_node(right);
  drop_child(path, level - 1, l + 1);
}

void OrderedMembers::merge_leaves(Path* path) {
  Inner* parent = path->node[height_ - 1];
  if (parent->count < 2) return;
  const unsigned i = path->child[height_ - 1];
  const unsigned l = left_of_smaller_pair<Leaf>(parent->children, parent->count, i);
  auto* left = static_cast<Leaf*>(parent->children[l]);
  auto* right = static_cast<Leaf*>(parent->children[l + 1]);
  if (left->count + right->count > kLeafMax * 3 / 4) return;
  left->take_from(*right, 0, right->count, left->count);
  left->next = right->next;
  if (left->next != nullptr) left->next->prev = left;
  parent->sizes[l] += parent->sizes[l + 1];
  free_node(right);
  drop_child(path, height_ - 1, l + 1);
}

void OrderedMembers::remove_from_leaf(Path* path, Leaf* leaf, unsigned at, unsigned n) {
  leaf->erase(at, n);
  size_ -= n;
  for (unsigned level = 0; level < height_; level++) path->node[level]->sizes[path->child[level]] -= n;
  if (leaf->count == 0) {
    (leaf->prev != nullptr ? leaf->prev->next : first_) = leaf->next;
    if (leaf->next != nullptr) leaf->next->prev = leaf->prev;
    free_node(leaf);
    if (height_ == 0) {
      root_ = nullptr;
    } else {
      drop_child(path, height_ - 1, path->child[height_ - 1]);
    }
    return;
  }
  if (height_ == 0) return;
  if (at == 0) set_key(path, height_ - 1, leaf->member(0)->score, leaf->member(0));
  if (leaf->count < kLeafMax / 4) merge_leaves(path);
}

void OrderedMembers::remove(const ScoredMember* m) {
  Path path;
  unsigned at;
  Leaf* leaf = locate(&path, m, &at);
  remove_from_leaf(&path, leaf, at, 1);
}

void OrderedMembers::rescore(ScoredMember* m, double score) {
  Path path;
  unsigned at;
  Leaf* leaf = locate(&path, m, &at);
  if (leaf->try_rescore(at, score)) return;
  remove_from_leaf(&path, leaf, at, 1);
  m->score = score;
  insert(m);
}

}  // namespace kvasir
