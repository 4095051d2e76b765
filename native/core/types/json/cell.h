// Ownership of JSON values.
#pragma once

#include <bit>
#include <utility>

#include "types/json/value.h"

namespace kvasir::json {

static_assert(std::endian::native == std::endian::little);

// One word that holds a value: a packed value of up to seven bytes inline, any other value by its address.
// Like a raw pointer it is copied bytewise, and destroyed explicitly.
class Cell {
 public:
  Cell() = default;
  static Cell adopt(void* allocation) { return Cell(reinterpret_cast<uint64_t>(allocation)); }
  static Cell copy_of(Value v);
  void destroy() const;

  // The result is invalid once the cell has moved.
  [[nodiscard]] Value value() const {
    return is_inline() ? Value(reinterpret_cast<const uint8_t*>(&word_) + 1) : Value(allocation());
  }
  // nullptr if the value is in the cell.
  [[nodiscard]] void* allocation() const { return is_inline() ? nullptr : reinterpret_cast<void*>(word_); }
  // Moves an inline value to an allocation of its own. Returns the value's allocation.
  void* allocate();

 private:
  explicit Cell(uint64_t word) : word_(word) {}
  [[nodiscard]] bool is_inline() const { return (word_ & 1) != 0; }

  uint64_t word_ = uint64_t{kTagNull} << 8 | 1;
};

// A value outside a document; null by default.
class Owned {
 public:
  Owned() = default;
  explicit Owned(Cell cell) : cell_(cell) {}
  explicit Owned(Value v) : cell_(Cell::copy_of(v)) {}
  Owned(Owned&& other) noexcept : cell_(other.release()) {}
  Owned& operator=(Owned&& other) noexcept {
    std::swap(cell_, other.cell_);
    return *this;
  }
  ~Owned() { cell_.destroy(); }

  // The result is invalid once this object has moved.
  [[nodiscard]] Value value() const { return cell_.value(); }
  [[nodiscard]] Cell release() { return std::exchange(cell_, Cell()); }

 private:
  Cell cell_;
};

}  // namespace kvasir::json
