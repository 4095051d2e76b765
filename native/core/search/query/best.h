// Keeps the first few of many items, in some order.
#pragma once

#include <algorithm>
#include <memory>
#include <utility>

#include "base/threads/time_slice.h"
#include "search/memory.h"

namespace kvasir::search {

// T::copy_to(Arena&) returns an item that refers only to that arena.
template <class T, class Less>
class Best {
 public:
  Best(size_t most, Less less) : most_(most), less_(less) {}

  [[nodiscard]] size_t bytes() const { return arena_->bytes() + items_.size() * sizeof(T); }

  // Keeps a copy of the item if it is among the first so far. May yield.
  void offer(const T& item) {
    if (items_.size() < most_) {
      items_.push_back(item.copy_to(*arena_));
      live_bytes_ = arena_->bytes();
      if (items_.size() == most_) std::make_heap(items_.begin(), items_.end(), less_);
    } else if (most_ > 0 && less_(item, items_.front())) {
      std::pop_heap(items_.begin(), items_.end(), less_);
      items_.back() = item.copy_to(*arena_);
      std::push_heap(items_.begin(), items_.end(), less_);
      if (arena_->bytes() > 2 * live_bytes_ + kToleratedBytes) compact();
    }
  }

  // The items refer to this object.
  Vector<T> take_sorted() {
    std::sort(items_.begin(), items_.end(), less_);
    return std::move(items_);
  }

 private:
  static constexpr size_t kToleratedBytes = 64 * 1024;

  // Frees the copies of the items that have been displaced.
  void compact() {
    const std::unique_ptr<Arena> old = std::exchange(arena_, std::make_unique<Arena>());
    YieldPoints points;
    for (T& item : items_) {
      item = item.copy_to(*arena_);
      points.pass();
    }
    live_bytes_ = arena_->bytes();
  }

  const size_t most_;
  Less less_;
  std::unique_ptr<Arena> arena_ = std::make_unique<Arena>();
  size_t live_bytes_ = 0;  // of arena_, when it had no displaced item
  Vector<T> items_;        // once full, a heap with the last item on top
};

}  // namespace kvasir::search
