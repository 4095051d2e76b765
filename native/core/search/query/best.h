// Keeps the first few of many items, in some order.
#pragma once

#include <algorithm>

#include "search/memory.h"

namespace kvasir::search {

template <class T, class Less>
class Best {
 public:
  Best(size_t most, Less less) : most_(most), less_(less) {}

  // Whether add() would keep the item, at least for now.
  [[nodiscard]] bool wants(const T& item) const {
    return items_.size() < most_ || (most_ > 0 && less_(item, items_.front()));
  }
  // Precondition: wants(item).
  void add(const T& item) {
    if (items_.size() == most_) {
      std::pop_heap(items_.begin(), items_.end(), less_);
      items_.back() = item;
      std::push_heap(items_.begin(), items_.end(), less_);
      return;
    }
    items_.push_back(item);
    if (items_.size() == most_) std::make_heap(items_.begin(), items_.end(), less_);
  }
  Vector<T> take_sorted() {
    std::sort(items_.begin(), items_.end(), less_);
    return std::move(items_);
  }

 private:
  const size_t most_;
  Less less_;
  Vector<T> items_;  // once full, a heap with the last item on top
};

}  // namespace kvasir::search
