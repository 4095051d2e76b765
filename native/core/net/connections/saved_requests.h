// The requests of a blocked or postponed client, in order. Their sizes are kept as sums, because the client
// is measured after each request.
#pragma once

#include <deque>
#include <utility>

#include "resp/saved_request.h"

namespace kvasir {

class SavedRequests {
 public:
  void push_front(SavedRequest request) { count(requests_.emplace_front(std::move(request))); }
  void push_back(SavedRequest request) {
    count(requests_.emplace_back(std::move(request)));
    separable_tail = 0;
  }
  SavedRequest pop_front() {
    SavedRequest first = std::move(requests_.front());
    requests_.pop_front();
    bytes_ -= first.bytes();
    wire_bytes_ -= first.wire_bytes();
    return first;
  }

  [[nodiscard]] bool empty() const { return requests_.empty(); }
  [[nodiscard]] size_t size() const { return requests_.size(); }
  [[nodiscard]] const SavedRequest& front() const { return requests_.front(); }
  [[nodiscard]] auto begin() const { return requests_.begin(); }
  [[nodiscard]] auto end() const { return requests_.end(); }
  [[nodiscard]] size_t bytes() const { return bytes_; }
  [[nodiscard]] uint64_t wire_bytes() const { return wire_bytes_; }

  // So many of the last requests are known to have no write that depends on a read.
  size_t separable_tail = 0;

 private:
  void count(const SavedRequest& request) {
    bytes_ += request.bytes();
    wire_bytes_ += request.wire_bytes();
  }

  std::deque<SavedRequest> requests_;
  size_t bytes_ = 0;
  uint64_t wire_bytes_ = 0;
};

}  // namespace kvasir
