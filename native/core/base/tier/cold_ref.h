#pragma once

#include <cstddef>
#include <cstdint>

namespace kvasir {

// The place of a value in the tier's file. It takes the place of an entry's buffer pointer, which is even.
struct ColdRef {
  static constexpr unsigned kSizeBits = 21;
  // The sizes of the strings that move to the file.
  static constexpr size_t kMinSize = 256, kMaxSize = size_t{1} << 20;

  static ColdRef at(uint64_t offset, size_t size) { return {(offset << kSizeBits | size) << 1 | 1}; }
  [[nodiscard]] uint64_t offset() const { return word >> (kSizeBits + 1); }
  [[nodiscard]] size_t size() const { return word >> 1 & ((1U << kSizeBits) - 1); }

  uint64_t word;
};

}  // namespace kvasir
