// The entropy codes of Zstandard: finite state entropy (FSE) and Huffman, as in section 4 of RFC 8878.
// Functions that return bool return false for invalid input. Those that take a Slice* consume its front.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstdint>
#include <cstring>
#include <span>

#include "base/strings/slice.h"

namespace kvasir::zstd {

// `count` bits, at most 32, from bit `first` on. Bits after the end are 0.
inline uint32_t bits_at(Slice bytes, size_t first, unsigned count) {
  const size_t at = first / 8;
  uint64_t word = 0;
  if (at + 8 <= bytes.size) {
    memcpy(&word, bytes.data + at, 8);
  } else if (at < bytes.size) {
    memcpy(&word, bytes.data + at, bytes.size - at);
  }
  return static_cast<uint32_t>(word >> first % 8 & ((uint64_t{1} << count) - 1));
}

inline bool take(Slice* in, size_t n, Slice* front) {
  if (n > in->size) return false;
  *front = {in->data, n};
  *in = {in->data + n, in->size - n};
  return true;
}

inline bool take_le(Slice* in, unsigned bytes, uint32_t* value) {
  Slice front;
  if (!take(in, bytes, &front)) return false;
  *value = bits_at(front, 0, 8 * bytes);
  return true;
}

// A stream that is read from its highest set bit towards its first byte. Bits before the start are 0.
class BackwardBits {
 public:
  explicit BackwardBits(Slice bytes) : bytes_(bytes) {
    const uint8_t last = bytes.empty() ? 0 : static_cast<uint8_t>(bytes[bytes.size - 1]);
    if (last != 0) left_ = static_cast<int64_t>(bytes.size * 8) - std::countl_zero(last) - 1;
  }

  [[nodiscard]] uint32_t peek(unsigned count) const {
    if (left_ >= count) return bits_at(bytes_, static_cast<size_t>(left_ - count), count);
    return left_ <= 0 ? 0 : bits_at(bytes_, 0, static_cast<unsigned>(left_)) << (count - left_);
  }
  void skip(unsigned count) { left_ -= count; }
  uint32_t read(unsigned count) {
    const uint32_t value = peek(count);
    skip(count);
    return value;
  }
  // Negative if more was read than there is, or if the stream has no start marker.
  [[nodiscard]] int64_t left() const { return left_; }

 private:
  Slice bytes_;
  int64_t left_ = -1;
};

class FseTable {
 public:
  static constexpr unsigned kMaxLog = 9, kMaxSymbols = 64;

  bool read(Slice* in, unsigned max_log, unsigned max_symbol);
  // Precondition: the counts add up to 2^log, with -1 ("less than 1") taken as 1.
  void build(std::span<const int16_t> counts, unsigned log);
  void build_single(uint8_t symbol);
  [[nodiscard]] bool built() const { return built_; }

  uint32_t first_state(BackwardBits& bits) const { return bits.read(log_); }
  uint32_t next_state(uint32_t state, BackwardBits& bits) const {
    return cells_[state].base + bits.read(cells_[state].bits);
  }
  [[nodiscard]] uint8_t symbol(uint32_t state) const { return cells_[state].symbol; }

 private:
  struct Cell {
    uint16_t base;
    uint8_t bits, symbol;
  };
  std::array<Cell, 1 << kMaxLog> cells_{};
  unsigned log_ = 0;
  bool built_ = false;
};

class HuffmanTable {
 public:
  bool read(Slice* in);
  // The stream must hold exactly out.size() symbols.
  [[nodiscard]] bool decode(Slice stream, std::span<char> out) const;

 private:
  static constexpr unsigned kMaxBits = 11;
  bool build(std::span<uint8_t> weights);

  struct Cell {
    uint8_t bits, symbol;
  };
  std::array<Cell, 1 << kMaxBits> cells_{};
  unsigned bits_ = 0;  // length of the longest code; 0: there is no table
};

}  // namespace kvasir::zstd
