// The most frequent keys of a stream of accesses, in a fixed number of counters: the Space-Saving algorithm
// (Metwally, Agrawal and El Abbadi, 2005). A key without a counter takes over the counter with the lowest
// count. Every key with more than total() / capacity accesses therefore has a counter.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/strings/slice.h"

namespace kvasir {

class TopKeys {
 public:
  // Only this much of a name is kept, which bounds the memory.
  static constexpr size_t kMaxNameBytes = 1024;

  struct Counter {
    std::string name;
    size_t name_size = 0;  // before truncation
    int db = 0;
    // The true number of accesses lies between count - inherited and count.
    uint64_t count = 0, inherited = 0;
    uint64_t id = 0;
    size_t heap_index = 0;
  };

  explicit TopKeys(size_t capacity = 0) : capacity_(capacity) {}
  TopKeys(TopKeys&&) = default;
  TopKeys& operator=(TopKeys&&) = default;
  TopKeys(const TopKeys&) = delete;
  TopKeys& operator=(const TopKeys&) = delete;
  ~TopKeys() = default;

  // The capacity must not be 0.
  void add(int db, Slice key);
  void remove_if(const std::function<bool(const Counter&)>& matches);

  [[nodiscard]] uint64_t total() const { return total_; }
  // In no particular order.
  [[nodiscard]] const std::vector<Counter*>& counters() const { return heap_; }

 private:
  Counter& claim_counter(uint64_t id);
  void swap_in_heap(size_t a, size_t b);
  void sift_up(size_t at);
  void sift_down(size_t at);

  size_t capacity_;
  uint64_t total_ = 0;
  std::unordered_map<uint64_t, Counter> by_id_;  // the id is a keyed hash of the database and the whole name
  std::vector<Counter*> heap_;                   // the lowest count first
};

}  // namespace kvasir
