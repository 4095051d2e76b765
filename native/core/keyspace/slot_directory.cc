#include "keyspace/slot_directory.h"

#include <algorithm>
#include <bit>
#include <utility>

namespace kvasir {

size_t SlotDirectory::rank_of(int slot) const {
  const size_t word = word_of(slot);
  return index_->ranks[word] +
         static_cast<size_t>(std::popcount(index_->with_dict[word] & (bit_of(slot) - 1)));
}

SlotDict* SlotDirectory::find_packed(int slot) const {
  if (empty() || (index_->with_dict[word_of(slot)] & bit_of(slot)) == 0) return nullptr;
  return dicts_[rank_of(slot)].get();
}

template <class Word>
int SlotDirectory::next_bit(int slot, const Word& word_at) const {
  if (slot >= kSlots || empty()) return kSlots;
  size_t word = word_of(slot);
  uint64_t rest = word_at(word) & ~(bit_of(slot) - 1);
  while (rest == 0) {
    if (++word == kWords) return kSlots;
    rest = word_at(word);
  }
  return static_cast<int>(word * 64) + std::countr_zero(rest);
}

int SlotDirectory::next_with_dict(int slot) const {
  return next_bit(slot, [this](size_t word) { return index_->with_dict[word]; });
}

int SlotDirectory::next_listed(KeyIndex i, int slot) const {
  return next_bit(slot, [this, i](size_t word) { return listed(i)[word]; });
}

int SlotDirectory::next_unlisted_with_dict(int slot) const {
  return next_bit(slot,
                  [this](size_t word) { return index_->with_dict[word] & ~listed(KeyIndex::kAll)[word]; });
}

void SlotDirectory::pack() {
  Vector<std::unique_ptr<CountedDict>> packed;
  packed.reserve(index_->count);
  for (int slot = 0; slot < kSlots; slot++) {
    if (slot % 64 == 0) index_->ranks[word_of(slot)] = static_cast<uint16_t>(packed.size());
    if (auto& dict = dicts_[static_cast<size_t>(slot)]) packed.push_back(std::move(dict));
  }
  dicts_ = std::move(packed);
  is_packed_ = true;
}

void SlotDirectory::unpack() {
  is_packed_ = false;
  int slot = -1;
  for (auto& dict : std::exchange(dicts_, Vector<std::unique_ptr<CountedDict>>(kSlots))) {
    slot = next_with_dict(slot + 1);
    dicts_[static_cast<size_t>(slot)] = std::move(dict);
  }
}

SlotDict& SlotDirectory::create(int slot, dict::Usage* usage) {
  DCHECK(find(slot) == nullptr);
  if (empty()) index_ = std::make_unique<Index>();
  if (dicts_.size() == kMaxPacked) unpack();
  index_->with_dict[word_of(slot)] |= bit_of(slot);
  index_->count++;
  auto dict = std::make_unique<CountedDict>(usage);
  if (!is_packed_) return *(dicts_[static_cast<size_t>(slot)] = std::move(dict));
  for (size_t word = word_of(slot) + 1; word < kWords; word++) index_->ranks[word]++;
  return **dicts_.insert(dicts_.begin() + static_cast<ptrdiff_t>(rank_of(slot)), std::move(dict));
}

void SlotDirectory::erase(int slot) {
  DCHECK(find(slot) != nullptr && (listed(KeyIndex::kAll)[word_of(slot)] & bit_of(slot)) == 0);
  index_->with_dict[word_of(slot)] &= ~bit_of(slot);
  if (--index_->count == 0) {
    *this = {};
  } else if (is_packed_) {
    dicts_.erase(dicts_.begin() + static_cast<ptrdiff_t>(rank_of(slot)));
    for (size_t word = word_of(slot) + 1; word < kWords; word++) index_->ranks[word]--;
  } else {
    dicts_[static_cast<size_t>(slot)].reset();
    // At half the limit, so that a database near the limit does not convert back and forth.
    if (index_->count <= kMaxPacked / 2) pack();
  }
}

int SlotDirectory::random_listed(KeyIndex i, Rng& rng) {
  constexpr size_t kSummedSlotsPerChoice = 4, kMaxChoicesPerSum = 256;
  auto& [sums, choices_left] = index_->shares[static_cast<size_t>(i)];
  if (choices_left == 0) {
    if (sums.capacity() > 2 * index_->count) sums = Vector<uint64_t>();
    sums.clear();
    sums.reserve(index_->count);
    uint64_t keys = 0;
    for (int slot = next_listed(i, 0); slot < kSlots; slot = next_listed(i, slot + 1)) {
      keys += find(slot)->size(i);
      sums.push_back(keys << kSlotBits | static_cast<uint64_t>(slot));
    }
    CHECK(keys > 0);
    choices_left = std::min(sums.size() / kSummedSlotsPerChoice + 1, kMaxChoicesPerSum);
  }
  choices_left--;
  const uint64_t rank = rng.below(sums.back() >> kSlotBits);
  const uint64_t chosen = *std::ranges::lower_bound(sums, (rank + 1) << kSlotBits);
  // That slot and all later ones may be empty by now.
  const int slot = next_listed(i, static_cast<int>(chosen % kSlots));
  return slot < kSlots ? slot : next_listed(i, 0);
}

size_t SlotDirectory::bytes() const {
  if (empty()) return 0;
  const size_t sums = index_->shares[0].sums.capacity() + index_->shares[1].sums.capacity();
  return mem_usable(index_.get()) + dicts_.capacity() * sizeof(void*) + sums * sizeof(uint64_t);
}

size_t SlotDirectory::bytes_for(size_t slots) {
  if (slots == 0) return 0;
  return mem_good_size(sizeof(Index)) + (slots > kMaxPacked ? kSlots : std::bit_ceil(slots)) * sizeof(void*);
}

}  // namespace kvasir
