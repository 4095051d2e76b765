// The rows of cells in a count-min sketch or a top-k list. An item has one cell in each row.
#pragma once

#include <cstdint>

#include "base/hashing/murmur.h"

namespace kvasir::sketch {

struct Grid {
  uint64_t width = 0, depth = 0;

  // Stops at a number above every limit, so that sizes that derive from it do not overflow.
  [[nodiscard]] uint64_t cells() const {
    constexpr uint64_t kTooMany = uint64_t{1} << 48;
    return depth != 0 && width > kTooMany / depth ? kTooMany : width * depth;
  }
  [[nodiscard]] size_t cell(Slice item, uint64_t row) const {
    return row * width + murmur2(item, static_cast<uint32_t>(row)) % static_cast<uint32_t>(width);
  }
  bool operator==(const Grid&) const = default;
};

inline uint32_t saturated_sum(uint32_t count, uint64_t increment) {
  return increment > UINT32_MAX - count ? UINT32_MAX : count + static_cast<uint32_t>(increment);
}

}  // namespace kvasir::sketch
