// The statistics of valkey-check-rdb --stats for one type: counts, sizes and distributions. An element is a
// field and its value (hashes, stream entries), a member and its score (sorted sets), or a whole string.
#pragma once

#include <cstdint>

#include "base/math/histogram.h"
#include "keyspace/entry.h"

namespace kvasir {

class RdbProfile {
 public:
  // Adds a value. now_ms decides whether it counts as expired.
  void add(const Entry& e, int64_t now_ms);
  // Adds a module value, whose contents cannot be inspected.
  void add_opaque(size_t key_bytes, int64_t expire_ms, int64_t now_ms);

  uint64_t keys = 0, expires = 0, expired = 0;
  uint64_t key_bytes = 0, element_bytes = 0;
  // As in Valkey, each member of a listpack-encoded sorted set counts twice.
  uint64_t elements = 0;
  uint64_t most_elements = 0, longest_element = 0;
  // Samples beyond the histogram's range are left out.
  [[nodiscard]] int64_t elements_at(double percentile) const {
    return counts_.value_at_percentile(percentile);
  }
  [[nodiscard]] int64_t size_at(double percentile) const { return sizes_.value_at_percentile(percentile); }

 private:
  // The upper bounds of an HdrHistogram with three significant digits that is configured for 200 thousand
  // elements, and for 1 MB.
  static constexpr int64_t kMaxElementCount = (1 << 18) - 1, kMaxElementSize = (1 << 21) - 1;

  void note_key(size_t bytes, int64_t expire_ms, int64_t now_ms);
  void note_count(uint64_t n);
  void note_element(uint64_t bytes);
  void note_elements(const Entry& e);

  LogHistogram<10, 0, kMaxElementCount> counts_;
  LogHistogram<10, 0, kMaxElementSize> sizes_;
};

}  // namespace kvasir
