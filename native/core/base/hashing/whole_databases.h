// Whole databases (first-whole-database). Each has its own channels, and in a cluster all its keys are in one
// slot. src/base/whole-databases.ts is the same rule for TypeScript.
#pragma once

namespace kvasir {

struct WholeDatabases {
  static constexpr int kNone = -1;
  int first = kNone;  // otherwise the number of a database that exists

  [[nodiscard]] constexpr bool any() const { return first != kNone; }
  // `db` is not negative.
  [[nodiscard]] constexpr bool contains(int db) const {
    return static_cast<unsigned>(db) >= static_cast<unsigned>(first);
  }
};

// The number with its 14 bits reversed, which spreads consecutive databases evenly over ranges of slots. The
// function is its own inverse.
constexpr int slot_of_whole_database(int db) {
  auto bits = static_cast<unsigned>(db);
  bits = (bits & 0x5555) << 1 | (bits >> 1 & 0x5555);
  bits = (bits & 0x3333) << 2 | (bits >> 2 & 0x3333);
  bits = (bits & 0x0f0f) << 4 | (bits >> 4 & 0x0f0f);
  return static_cast<int>(((bits & 0xff) << 8 | bits >> 8) >> 2);
}

}  // namespace kvasir
