#include "state/stats/top_keys.h"

#include <utility>

#include "base/check.h"
#include "base/hashing/hash.h"

namespace kvasir {

void TopKeys::add(int db, Slice key) {
  DCHECK(capacity_ > 0);
  total_++;
  const uint64_t id = hash_bytes(key) + static_cast<uint64_t>(db);
  const auto found = by_id_.find(id);
  const bool is_new = found == by_id_.end();
  Counter& counter = is_new ? claim_counter(id) : found->second;
  if (is_new) {
    counter.name.assign(key.view().substr(0, kMaxNameBytes));
    counter.name_size = key.size;
    counter.db = db;
    counter.inherited = counter.count;
    counter.id = id;
  }
  counter.count++;
  sift_down(counter.heap_index);
}

TopKeys::Counter& TopKeys::claim_counter(uint64_t id) {
  if (heap_.size() < capacity_) {
    Counter& counter = by_id_[id];
    counter.heap_index = heap_.size();
    heap_.push_back(&counter);
    sift_up(counter.heap_index);
    return counter;
  }
  // Reusing the map node keeps the counter's address, to which heap_ points.
  auto node = by_id_.extract(heap_.front()->id);
  node.key() = id;
  return by_id_.insert(std::move(node)).position->second;
}

void TopKeys::remove_if(const std::function<bool(const Counter&)>& matches) {
  std::erase_if(by_id_, [&](const auto& entry) { return matches(entry.second); });
  heap_.clear();
  for (auto& [id, counter] : by_id_) {
    counter.heap_index = heap_.size();
    heap_.push_back(&counter);
    sift_up(counter.heap_index);
  }
}

void TopKeys::swap_in_heap(size_t a, size_t b) {
  std::swap(heap_[a], heap_[b]);
  heap_[a]->heap_index = a;
  heap_[b]->heap_index = b;
}

void TopKeys::sift_up(size_t at) {
  for (; at > 0 && heap_[at]->count < heap_[(at - 1) / 2]->count; at = (at - 1) / 2)
    swap_in_heap(at, (at - 1) / 2);
}

void TopKeys::sift_down(size_t at) {
  for (size_t child = 2 * at + 1; child < heap_.size(); at = child, child = 2 * at + 1) {
    if (child + 1 < heap_.size() && heap_[child + 1]->count < heap_[child]->count) child++;
    if (heap_[at]->count <= heap_[child]->count) return;
    swap_in_heap(at, child);
  }
}

}  // namespace kvasir
