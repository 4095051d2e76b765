// The dicts of one database's hash slots, in cluster mode. All its memory counts in used_memory, and it has
// none while no slot has a dict.
//
// With few slots the pointers are packed in the order of their slots, and a slot's position is its rank in a
// bitmap. With many, there is a pointer for every slot.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <vector>

#include "base/math/rng.h"
#include "base/memory/counted_allocator.h"
#include "keyspace/slot_dict.h"

namespace kvasir {

class SlotDirectory {
 public:
  static constexpr int kSlotBits = 14;
  static constexpr int kSlots = 1 << kSlotBits;
  static constexpr size_t kMaxPacked = 1024;

  [[nodiscard]] bool empty() const { return index_ == nullptr; }
  // nullptr if the slot has no dict.
  [[nodiscard, gnu::always_inline]] SlotDict* find(int slot) const {
    return is_packed_ ? find_packed(slot) : dicts_[static_cast<size_t>(slot)].get();
  }
  // Precondition: the slot has no dict.
  SlotDict& create(int slot, dict::Usage* usage);
  // Precondition: the slot has a dict, and is not listed.
  void erase(int slot);

  // Each index has a list of the slots whose keys clients can see, so that scans need not visit all slots.
  void list(KeyIndex i, int slot) { listed(i)[word_of(slot)] |= bit_of(slot); }
  void unlist(KeyIndex i, int slot) { listed(i)[word_of(slot)] &= ~bit_of(slot); }

  // These return the first such slot from `slot` on, or kSlots.
  [[nodiscard]] int next_with_dict(int slot) const;
  [[nodiscard]] int next_listed(KeyIndex i, int slot) const;
  [[nodiscard]] int next_unlisted_with_dict(int slot) const;

  // A listed slot, with a probability that follows its recent number of keys. Precondition: there is one.
  int random_listed(KeyIndex i, Rng& rng);

  // Without the dicts.
  [[nodiscard]] size_t bytes() const;
  // About what a directory of so many slots takes, without the dicts.
  static size_t bytes_for(size_t slots);

 private:
  static constexpr size_t kWords = kSlots / 64;
  using Bitmap = std::array<uint64_t, kWords>;
  template <class T>
  using Vector = std::vector<T, CountedAllocator<T>>;

  struct CountedObject {
    static void* operator new(size_t size) { return mem_alloc(size); }
    static void operator delete(void* p) { mem_free(p); }
  };
  struct CountedDict final : SlotDict, CountedObject {
    using SlotDict::SlotDict;
  };
  // Changes do not update the sums. They are rebuilt after `choices_left` more choices.
  struct Shares {
    // For each listed slot: the keys up to and including it, above the kSlotBits of its number.
    Vector<uint64_t> sums;
    size_t choices_left = 0;
  };
  struct Index : CountedObject {
    Bitmap with_dict{};
    std::array<uint16_t, kWords> ranks{};  // while packed: the bits of with_dict below each word
    size_t count = 0;                      // of all its bits
    std::array<Bitmap, 2> listed{};        // by KeyIndex
    std::array<Shares, 2> shares;
  };

  static size_t word_of(int slot) { return static_cast<size_t>(slot) / 64; }
  static uint64_t bit_of(int slot) { return uint64_t{1} << slot % 64; }
  [[nodiscard]] Bitmap& listed(KeyIndex i) const { return index_->listed[static_cast<size_t>(i)]; }
  [[nodiscard]] size_t rank_of(int slot) const;
  [[nodiscard, gnu::noinline, gnu::pure]] SlotDict* find_packed(int slot) const;
  template <class Word>
  [[nodiscard]] int next_bit(int slot, const Word& word_at) const;
  void pack();
  void unpack();

  Vector<std::unique_ptr<CountedDict>> dicts_;
  std::unique_ptr<Index> index_;
  bool is_packed_ = true;
};

}  // namespace kvasir
