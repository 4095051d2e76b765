// Finds the list of names that loaded hashes shared before some of their fields expired. A file has only the
// remaining fields, so each hash has another subset of that list, in its order.
//
// A *family* learns the names of similar hashes, and which name precedes which. Names are encoded as in a
// PackedHash. The memory is bounded, and outside used_memory.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <unordered_map>
#include <vector>

#include "base/strings/slice.h"

namespace kvasir {

class NameFamily {
 public:
  static constexpr size_t kMaxNames = 64;

  // Learns a hash's names. Returns false, and changes nothing, if most of them are new, if their order
  // contradicts the known one, or if the family is full.
  bool learn(std::span<const Slice> names);
  // The last hashes have not changed list().
  [[nodiscard]] bool is_settled() const { return unchanged_ >= kSettledAfter; }
  // All names, in an order that agrees with each learned hash.
  [[nodiscard]] const std::string& list() const { return list_; }
  [[nodiscard]] size_t count() const { return names_.size(); }

 private:
  static constexpr unsigned kSettledAfter = 8;
  // Bit j of element i: name j precedes name i.
  using Precedence = std::array<uint64_t, kMaxNames>;

  // Sorts the names by the precedence. Returns false, and changes nothing, if that has a cycle.
  bool reorder(const std::vector<std::string>& names, const Precedence& precedence);

  std::vector<std::string> names_;  // in the order of list_
  Precedence precedence_{};
  std::string list_;
  unsigned unchanged_ = 0;
};

class NameFamilies {
 public:
  // Returns the family that has learned these names, or nullptr. It is valid until the next call.
  const NameFamily* learn(std::span<const Slice> names);

 private:
  static constexpr size_t kMaxFamilies = 1024, kMaxFamiliesPerName = 4;

  void list_under(uint64_t name, size_t family);

  std::vector<NameFamily> families_;
  // By the hash of a name with which a member has begun or ended. An empty list: one hash has had the name.
  std::unordered_map<uint64_t, std::vector<size_t>> by_name_;
  size_t refused_ = 0;  // hashes that found no room since the tables were last emptied
};

}  // namespace kvasir
