// The part of a client's output that is plain copies of compressed or cold values.
//
// Such copies can be many times the memory of the data, so they have a bound even without maxmemory-clients
// (engine/memory/client_limits.h). Positions count the bytes of the client's output since it connected.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

namespace kvasir {

class ReplyCopies {
 public:
  // The output ends at `end` with a copy of `bytes`, and has been sent up to `sent`.
  void add(size_t bytes, uint64_t sent, uint64_t end) {
    if (sent >= last_.end) *this = {};
    last_ = {end, last_.copied + bytes};
    if (last_.copied - (marks_.empty() ? 0 : marks_.back().copied) < kBytesPerMark) return;
    if (const auto first = first_unsent(sent); first != marks_.begin())
      marks_.erase(marks_.begin(), first - 1);
    marks_.push_back(last_);
  }
  // It errs high by less than kBytesPerMark and one copy, however many other replies lie between the copies.
  [[nodiscard]] size_t unsent(uint64_t sent) const {
    const auto first = first_unsent(sent);
    const uint64_t gone = first == marks_.begin() ? 0 : (first - 1)->copied;
    return std::min(last_.copied - gone, last_.end - std::min(last_.end, sent));
  }

 private:
  static constexpr size_t kBytesPerMark = size_t{64} << 10;
  // The end of a copy, and the bytes of the copies up to there.
  struct Mark {
    uint64_t end = 0, copied = 0;
  };

  [[nodiscard]] std::vector<Mark>::const_iterator first_unsent(uint64_t sent) const {
    return std::ranges::upper_bound(marks_, sent, {}, &Mark::end);
  }

  Mark last_;
  std::vector<Mark> marks_;  // oldest first
};

}  // namespace kvasir
