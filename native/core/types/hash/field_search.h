// What a series of accesses has learnt about one packed hash. It keeps a command with many fields from
// scanning the hash once for each:
//
//   - Clients tend to name fields in the order in which they added them. While they do, a search
//     begins at the last field found.
//   - If the series began with an empty hash, a Bloom filter of the added names answers most searches
//     for new ones.
//
// Call forget() after a change that the FieldSearch was not passed to.
#pragma once

#include <bit>
#include <bitset>
#include <cstdint>
#include <cstring>
#include <optional>

#include "base/check.h"
#include "types/hash/packed_hash.h"

namespace kvasir {

class FieldSearch {
 public:
  using Pos = PackedHash::Pos;

  // Whether the hash has the field. If so, last() is its position.
  [[gnu::always_inline]] bool find(const PackedHashView& hash, Slice name) {
    const Pos at = ascending_ ? hash.find(name, last_) : hash.find(name);
    if (at == hash.end()) return false;
    ascending_ = at.record >= last_.record;
    last_ = at;
    return true;
  }
  // As find(), for a caller that appends the field if it is missing.
  [[gnu::always_inline]] bool find_or_prepare(const PackedHashView& hash, Slice name) {
    const bool is_new = added_ && add_to_filter(*added_, name);
    if (!is_new && find(hash, name)) return true;
    forget_position();
    return false;
  }
  // The position of the last field found.
  [[nodiscard]] Pos last() const {
    DCHECK(last_ != kNowhere);
    return last_;
  }
  // Reports the position of that field after a change to it.
  void moved_to(Pos at) { last_ = at; }

  // Declares that the hash has no field yet.
  void start_empty() { added_.emplace(); }
  void forget() {
    forget_position();
    added_.reset();
  }

 private:
  static constexpr Pos kNowhere{0, 0};
  static constexpr unsigned kIndexBits = 9;
  using Filter = std::bitset<size_t{1} << kIndexBits>;

  void forget_position() {
    last_ = kNowhere;
    ascending_ = false;
  }
  // Returns true if the name is certainly new.
  static bool add_to_filter(Filter& filter, Slice name) {
    uint64_t head = 0, tail = 0;
    if (name.size >= sizeof tail) {
      memcpy(&head, name.data, sizeof head);
      memcpy(&tail, name.end() - sizeof tail, sizeof tail);
    } else {
      for (const char c : name) tail = tail << 8 | static_cast<uint8_t>(c);
    }
    const uint64_t mixed = head + std::rotl(tail, 32);
    auto bit = filter[mixed * 0x9e3779b97f4a7c15 >> (64 - kIndexBits)];
    const bool is_new = !bit;
    bit = true;
    return is_new;
  }

  Pos last_ = kNowhere;
  bool ascending_ = false;  // last_ is valid, and is not before the field found before it
  std::optional<Filter> added_;
};

}  // namespace kvasir
