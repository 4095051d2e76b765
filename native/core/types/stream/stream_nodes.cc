#include "types/stream/stream_nodes.h"

#include <algorithm>
#include <bit>
#include <utility>

namespace kvasir {

StreamNodes::~StreamNodes() {
  for (Tree::Place p = tree_.first(); p; p.next()) mem_free(p.value());
  if (last_ != nullptr) mem_free(last_);
}

StreamNodes::Place StreamNodes::at_or_before(const StreamId& id) const {
  if (last_ == nullptr) return {};
  if (last_id_ <= id) return last();
  const Tree::Place p = tree_.at_or_before(id);
  return p ? Place(this, p) : Place();
}

bool StreamNodes::insert(const StreamId& id, const Listpack& lp) {
  if (last_ != nullptr && (id == last_id_ || tree_.find(id))) return false;
  listpack_bytes_ += lp.bytes();
  if (last_ != nullptr && id < last_id_) {
    tree_.insert(id, lp.data());
    return true;
  }
  if (last_ != nullptr) tree_.insert(last_id_, last_);
  last_id_ = id;
  last_ = lp.data();
  return true;
}

void StreamNodes::set(const Place& node, const Listpack& lp, size_t bytes_before) {
  listpack_bytes_ += lp.bytes() - bytes_before;
  (node.in_tree_ ? tree_.mutable_value(node.in_tree_) : last_) = lp.data();
}

void StreamNodes::erase(const Place& node) {
  const StreamId id = node.id();
  listpack_bytes_ -= node.listpack().bytes();
  if (node.in_tree_) {
    tree_.erase(id);
  } else if (const Tree::Place p = tree_.last()) {
    last_id_ = p.key();
    last_ = p.value();
    tree_.erase(last_id_);
  } else {
    last_ = nullptr;
  }
}

StreamNodes::Place StreamNodes::after(const StreamId& id) const {
  StreamId next = id;
  if (last_ == nullptr || !next.increment() || last_id_ < next) return {};
  return {this, tree_.at_or_after(next)};
}

// ------------------------------------------------------------------ simulated radix tree node count
//
// Valkey's radix tree is the trie of the ids' 16 bytes, with each run of single-child nodes compressed into
// one node. So it has a node where ids diverge ("branch"), one at the end of each id ("leaf"), and one more
// on each edge longer than one byte from a branch to the next branch or leaf. In ascending order, each id
// diverges from the one before it either at an existing branch or by splitting an edge.

namespace {

constexpr int kDepth = StreamId::kBytes;
// XINFO STREAM must not take longer for a longer stream.
constexpr size_t kMaxCountedIds = 4096;

// The length in bytes of the common prefix of two different ids.
int common(const StreamId& a, const StreamId& b) {
  const uint64_t ms = a.ms ^ b.ms;
  return ms != 0 ? std::countl_zero(ms) / 8 : 8 + std::countl_zero(a.seq ^ b.seq) / 8;
}

// The nodes that an id adds if it leaves the previous id's path at `depth`. Bit d of `branches` is set if
// that path has a branch at depth d.
size_t radix_cost(int depth, unsigned branches) {
  // The nodes needed by an edge with `bytes` bytes after its first.
  const auto run = [](int bytes) { return bytes > 0 ? size_t{1} : size_t{0}; };
  const size_t leaf = 1 + run(kDepth - depth - 1);
  if ((branches >> depth & 1) != 0) return leaf;
  const unsigned above = branches & ((1U << depth) - 1);
  const unsigned below = branches >> depth;
  const int from = above == 0 ? -1 : std::bit_width(above) - 1;
  const int to = below == 0 ? kDepth : depth + std::countr_zero(below);
  return leaf + run(depth - from - 1) + run(to - depth - 1);
}

}  // namespace

size_t StreamNodes::radix_nodes() const {
  Place p = first();
  if (!p) return 1;
  size_t nodes = 2;  // the edge to the first leaf, and that leaf
  size_t ids = 1;
  unsigned branches = 0;
  StreamId previous = p.id();
  for (p.next(); p && ids < kMaxCountedIds; p.next(), ids++) {
    const int depth = common(std::exchange(previous, p.id()), p.id());
    nodes += radix_cost(depth, branches);
    branches = (branches & ((1U << depth) - 1)) | 1U << depth;
  }
  return nodes * size() / ids;
}

}  // namespace kvasir
