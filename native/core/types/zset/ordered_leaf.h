// A leaf of OrderedMembers (ordered.h): sorted pointers to members, with a hint of each score in their spare
// bits, so that a search seldom reads a member.
//
// A score's *key* is an integer with the same order. The leaf divides a range of keys into 2^15 cells of
// 2^shift keys, from cell number `base` on. A hint is twice the cell within that range, plus 1 unless the key
// is the first of its cell:
//
//   Every member's key lies in the range, so the hints are sorted too.
//   An even hint gives the exact score. Integers and runs of one score usually have such hints.
//
// The hints for a wider range follow from the present ones. Only a narrower range needs the members' scores.
#pragma once

#include <bit>
#include <cstdint>
#include <span>

#include "base/memory/alloc.h"
#include "base/strings/slice.h"
#include "types/member.h"

namespace kvasir {

// | score 8 | the bytes as types/member.h stores them |
struct ScoredMember {
  double score;

  static ScoredMember* make(double score, Slice bytes) {
    auto* m = static_cast<ScoredMember*>(mem_alloc(sizeof(double) + LengthPrefixed::size_for(bytes)));
    m->score = score;
    LengthPrefixed::write(reinterpret_cast<char*>(m + 1), bytes);
    return m;
  }
  [[nodiscard]] Slice bytes() const { return LengthPrefixed::read(reinterpret_cast<const char*>(this + 1)); }
};

// Binary search: the first index in [from, from + n) for which `below` is false.
template <class Below>
unsigned first_not_below(unsigned from, unsigned n, const Below& below) {
  while (n > 0) {
    const unsigned half = n / 2;
    if (below(from + half)) {
      from += half + 1;
      n -= half + 1;
    } else {
      n = half;
    }
  }
  return from;
}

// The same from 0 and without branches, for a test that is cheap. It may repeat a test, or make a needless
// one.
template <class Below>
[[gnu::always_inline]] inline unsigned count_cheaply_below(unsigned n, const Below& below) {
  if (n == 0) return 0;
  unsigned from = 0;
  for (; n > 1; n -= n / 2) from += static_cast<unsigned>(below(from + n / 2 - 1)) * (n / 2);
  return from + static_cast<unsigned>(below(from));
}

// Its slots follow it.
class OrderedLeaf {
 public:
  static OrderedLeaf* make(unsigned capacity);

  [[nodiscard]] ScoredMember* member(unsigned i) const {
    return reinterpret_cast<ScoredMember*>(slots()[i] & kPointerMask);
  }
  // The member has moved.
  void set_address(unsigned i, ScoredMember* m) { slots()[i] = make_slot(hint(i), m); }
  // Precondition: the leaf has the member.
  [[nodiscard]] unsigned index_of(const ScoredMember* m) const;
  // As OrderedMembers::count_below().
  template <class Below>
  unsigned count_below(double score, const Below& below) const {
    const uint64_t key = key_of(score);
    if (!covers(key)) return key >> shift_ < base_ ? 0 : count;
    const uint64_t wanted = hint_of(key);
    const unsigned first = first_with_hint(wanted);
    if (first == count || hint(first) != wanted) return first;
    return first_not_below(
        first, count_cheaply_below(count, [&](unsigned i) { return hint(i) <= wanted; }) - first,
        [&](unsigned i) { return below(wanted % 2 == 0 ? score : member(i)->score, member(i)); });
  }

  void insert(unsigned at, ScoredMember* m);
  void erase(unsigned at, unsigned n);
  // Changes a score if the hints show that the member keeps its place between two others.
  bool try_rescore(unsigned at, double score);
  // Precondition: the leaf is empty.
  void fill(std::span<ScoredMember* const> members);
  // Moves `n` members of another leaf, from its index `first` on, to index `at`.
  void take_from(OrderedLeaf& other, unsigned first, unsigned n, unsigned at);

  OrderedLeaf *next = nullptr, *prev = nullptr;
  uint32_t count = 0;
  uint16_t capacity = 0;

 private:
  static constexpr unsigned kPointerBits = 48;
  static constexpr uint64_t kPointerMask = (uint64_t{1} << kPointerBits) - 1, kCells = 1 << 15;

  // -0 and 0 have one key. A negative score keeps its trailing zeros.
  static uint64_t key_of(double score) {
    constexpr uint64_t kSign = uint64_t{1} << 63;
    const auto bits = std::bit_cast<uint64_t>(score);
    return (bits & kSign) != 0 ? 0 - bits : bits | kSign;
  }
  static uint64_t make_slot(uint64_t hint, const ScoredMember* m) {
    return hint << kPointerBits | reinterpret_cast<uint64_t>(m);
  }
  uint64_t* slots() { return reinterpret_cast<uint64_t*>(this + 1); }
  [[nodiscard]] const uint64_t* slots() const { return reinterpret_cast<const uint64_t*>(this + 1); }
  [[nodiscard]] uint64_t hint(unsigned i) const { return slots()[i] >> kPointerBits; }
  [[nodiscard]] bool covers(uint64_t key) const { return (key >> shift_) - base_ < kCells; }
  [[nodiscard]] uint64_t hint_of(uint64_t key) const {
    return 2 * ((key >> shift_) - base_) + (key >> shift_ << shift_ != key ? 1 : 0);
  }
  // A key that has this hint, and the same hint as the member's own key in every wider range.
  [[nodiscard]] uint64_t rough_key(uint64_t hint) const { return (hint / 2 + base_) << shift_ | hint % 2; }
  // Or with the next higher one.
  [[nodiscard]] unsigned first_with_hint(uint64_t wanted) const {
    return count_cheaply_below(count, [&](unsigned i) { return slots()[i] < wanted << kPointerBits; });
  }
  // Leaves the hints as they are.
  void choose_range(uint64_t low, uint64_t high, unsigned min_shift);
  void widen_to(uint64_t low, uint64_t high, unsigned min_shift);
  void compute_hints();
  void narrow_if_coarse();

  uint16_t shift_ = 0;
  uint64_t base_ = 0;
};

}  // namespace kvasir
