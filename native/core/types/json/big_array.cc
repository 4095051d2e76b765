#include <new>

#include "base/memory/alloc.h"
#include "types/json/big.h"

namespace kvasir::json {

// The items follow the node in the same allocation: Cells in a leaf, and Branches in an inner node. No node
// is empty.
struct BigArray::Node {
  struct Branch {
    size_t count;  // number of cells in the subtree
    Node* node;
  };

  uint32_t height;
  uint32_t used;

  [[nodiscard]] size_t item_bytes() const { return height == 0 ? sizeof(Cell) : sizeof(Branch); }
  [[nodiscard]] size_t max_items() const { return height == 0 ? 255 : 63; }
  char* item(size_t i) { return reinterpret_cast<char*>(this + 1) + i * item_bytes(); }
  std::span<Cell> cells() { return {reinterpret_cast<Cell*>(this + 1), used}; }
  std::span<Branch> branches() { return {reinterpret_cast<Branch*>(this + 1), used}; }
};

namespace {

using Node = BigArray::Node;
using Branch = Node::Branch;

Node* make_node(uint32_t height) { return new (mem_alloc(sizeof(Node))) Node{height, 0}; }

// May move the node.
void insert_items(Node*& node, size_t at, const void* items, size_t count) {
  const size_t width = node->item_bytes();
  const size_t needed = node->used + count;
  if (sizeof(Node) + needed * width > mem_usable(node)) {
    const size_t capacity = std::min(needed + needed / 2, node->max_items());
    node = static_cast<Node*>(mem_realloc(node, sizeof(Node) + capacity * width));
  }
  memmove(node->item(at + count), node->item(at), (node->used - at) * width);
  memcpy(node->item(at), items, count * width);
  node->used += static_cast<uint32_t>(count);
}

void erase_item(Node* node, size_t at) {
  node->used--;
  memmove(node->item(at), node->item(at + 1), (node->used - at) * node->item_bytes());
}

size_t count_cells(Node* node) {
  if (node->height == 0) return node->used;
  size_t count = 0;
  for (const Branch& branch : node->branches()) count += branch.count;
  return count;
}

// Returns the index of the branch that holds position *index, and makes *index relative to that branch. The
// node has `count` cells.
size_t find_branch(Node* node, size_t count, size_t* index) {
  const std::span<Branch> branches = node->branches();
  if (const size_t before_last = count - branches.back().count; *index >= before_last) {
    *index -= before_last;
    return branches.size() - 1;
  }
  size_t i = 0;
  for (; *index >= branches[i].count; i++) *index -= branches[i].count;
  return i;
}

// Returns the new right sibling if the node had to be split.
Node* insert_or_split(Node*& node, size_t at, const void* item) {
  if (node->used < node->max_items()) {
    insert_items(node, at, item, 1);
    return nullptr;
  }
  // An append to a full leaf starts a new leaf instead of splitting it, so that leaves stay full.
  const uint32_t kept = node->height == 0 && at == node->used ? node->used : node->used / 2;
  Node* right = make_node(node->height);
  insert_items(right, 0, node->item(kept), node->used - kept);
  node->used = kept;
  at < kept ? insert_items(node, at, item, 1) : insert_items(right, at - kept, item, 1);
  return right;
}

Node* insert_cell(Node*& node, size_t count, size_t index, Cell cell) {
  if (node->height == 0) return insert_or_split(node, index, &cell);
  const size_t i = find_branch(node, count, &index);
  Branch& branch = node->branches()[i];
  Node* const split = insert_cell(branch.node, branch.count++, index, cell);
  if (split == nullptr) return nullptr;
  const Branch right = {count_cells(split), split};
  branch.count -= right.count;
  return insert_or_split(node, i + 1, &right);
}

// Joins branches i and i + 1 if they fill at most half a node.
void merge_if_sparse(Node* node, size_t i) {
  if (i + 1 >= node->used) return;
  Branch& left = node->branches()[i];
  const Branch right = node->branches()[i + 1];
  if (left.node->used + right.node->used > left.node->max_items() / 2) return;
  insert_items(left.node, left.node->used, right.node->item(0), right.node->used);
  left.count += right.count;
  mem_free(right.node);
  erase_item(node, i + 1);
}

Cell take_cell(Node* node, size_t count, size_t index) {
  if (node->height == 0) {
    const Cell cell = node->cells()[index];
    erase_item(node, index);
    return cell;
  }
  const size_t i = find_branch(node, count, &index);
  Branch& branch = node->branches()[i];
  const Cell cell = take_cell(branch.node, branch.count--, index);
  if (branch.count == 0) {
    mem_free(branch.node);
    erase_item(node, i);
  } else {
    merge_if_sparse(node, i);
    if (i > 0) merge_if_sparse(node, i - 1);
  }
  return cell;
}

void destroy_node(Node* node) {
  if (node->height == 0) {
    for (const Cell cell : node->cells()) cell.destroy();
  } else {
    for (const Branch& branch : node->branches()) destroy_node(branch.node);
  }
  mem_free(node);
}

size_t node_bytes(Node* node) {
  size_t bytes = mem_usable(node);
  if (node->height > 0) {
    for (const Branch& branch : node->branches()) bytes += node_bytes(branch.node);
  }
  return bytes;
}

}  // namespace

BigArray* BigArray::create() { return new (mem_alloc(sizeof(BigArray))) BigArray(); }

BigArray::~BigArray() {
  if (root_ != nullptr) destroy_node(root_);
}

std::span<const Cell> BigArray::run(size_t index) const {
  CHECK(index < size_);
  Branch at = {size_, root_};
  while (at.node->height > 0) at = at.node->branches()[find_branch(at.node, at.count, &index)];
  return at.node->cells().subspan(index);
}

void BigArray::insert(size_t index, Cell cell) {
  CHECK(index <= size_);
  content_ += child_text_size({}, cell.value());
  if (root_ == nullptr) root_ = make_node(0);
  Node* const split = insert_cell(root_, size_++, index, cell);
  if (split == nullptr) return;
  const Branch halves[] = {{count_cells(root_), root_}, {count_cells(split), split}};
  root_ = make_node(split->height + 1);
  insert_items(root_, 0, halves, 2);
}

void BigArray::erase(size_t index) {
  CHECK(index < size_);
  const Cell cell = take_cell(root_, size_--, index);
  content_ -= child_text_size({}, cell.value());
  cell.destroy();
  while (root_->height > 0 && root_->used == 1) mem_free(std::exchange(root_, root_->branches()[0].node));
  if (size_ == 0) mem_free(std::exchange(root_, nullptr));
}

size_t BigArray::own_bytes() const { return mem_usable(this) + (root_ == nullptr ? 0 : node_bytes(root_)); }

void BigArray::defrag_nodes(size_t index, Relocator& relocator) {
  CHECK(index < size_);
  Node** node = &root_;
  for (size_t count = size_;;) {
    if (index == 0) *node = relocator.relocate(*node);
    if ((*node)->height == 0) return;
    Branch& branch = (*node)->branches()[find_branch(*node, count, &index)];
    count = branch.count;
    node = &branch.node;
  }
}

}  // namespace kvasir::json
