// Decides which growing requests may run while eviction is behind. All sizes are bytes above maxmemory.
//
// The ceiling is a margin above the lowest excess since memory went over the limit. Below it every request
// runs. Above it, requests may together add one more margin, plus half of what is evicted. So the small
// writes of an application go on after another client's large one, and memory still falls to the ceiling,
// where the next large write runs.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>

namespace kvasir {

// How far memory may grow above maxmemory while the work that frees it is behind.
inline size_t growth_margin(size_t maxmemory) { return std::max(maxmemory / 64, size_t{1} << 20); }

class GrowthLimit {
 public:
  // To be called before each request and at the end of each turn, so that a rise since admit() is the
  // request's.
  void observe(size_t excess, size_t margin) {
    if (excess > admitted_at_) added_ += excess - admitted_at_;
    admitted_at_ = SIZE_MAX;
    margin_ = margin;
    ceiling_ = std::min(ceiling_, excess + margin);
  }
  void note_evicted(size_t bytes) { added_ -= std::min(added_, bytes / 2); }
  // Eviction has no keys left, or must not fall behind at all.
  void lower_to_limit() {
    ceiling_ = margin_;
    added_ = std::max(added_, margin_ + 1);
  }

  // `excess` does not include the request's `input`.
  [[nodiscard]] bool allows(size_t excess, size_t input) const {
    return excess <= ceiling_ || added_ + input <= margin_;
  }
  void admit(size_t excess, size_t input) {
    added_ = excess <= ceiling_ ? 0 : added_ + input;
    admitted_at_ = excess + input;
  }

 private:
  size_t ceiling_ = SIZE_MAX;
  size_t margin_ = 0;
  size_t added_ = 0;               // by requests, since the last that began below the ceiling
  size_t admitted_at_ = SIZE_MAX;  // the excess before the last request, until observe()
};

}  // namespace kvasir
