#include "types/zset/ordered_leaf.h"

#include <algorithm>
#include <cstring>
#include <new>

#include "base/check.h"
#include "base/prefetch.h"

namespace kvasir {

OrderedLeaf* OrderedLeaf::make(unsigned capacity) {
  auto* const leaf = new (mem_alloc(sizeof(OrderedLeaf) + capacity * sizeof(uint64_t))) OrderedLeaf;
  leaf->capacity = static_cast<uint16_t>(capacity);
  return leaf;
}

// Among equal hints the address identifies the member, so no other member is read.
unsigned OrderedLeaf::index_of(const ScoredMember* m) const {
  const uint64_t wanted = hint_of(key_of(m->score));
  const auto i = static_cast<unsigned>(
      std::find(slots() + first_with_hint(wanted), slots() + count, make_slot(wanted, m)) - slots());
  CHECK(i < count);
  return i;
}

// The keys take the middle of the range, and at most a quarter of it, so that it seldom has to widen.
void OrderedLeaf::choose_range(uint64_t low, uint64_t high, unsigned min_shift) {
  shift_ = static_cast<uint16_t>(std::max<unsigned>(min_shift, std::bit_width((high - low) / (kCells / 4))));
  base_ = (low >> shift_) - std::min(low >> shift_, kCells / 8 * 3);
  DCHECK(covers(low) && covers(high));
}

void OrderedLeaf::widen_to(uint64_t low, uint64_t high, unsigned min_shift) {
  if (count == 0) return choose_range(low, high, min_shift);
  if (shift_ >= min_shift && covers(low) && covers(high)) return;
  const OrderedLeaf old = *this;
  choose_range(std::min(low, rough_key(hint(0))), std::max(high, rough_key(hint(count - 1))),
               std::max<unsigned>(min_shift, shift_));
  const OrderedLeaf wider = *this;
  for (unsigned i = 0; i < old.count; i++)
    slots()[i] = make_slot(wider.hint_of(old.rough_key(hint(i))), member(i));
}

void OrderedLeaf::compute_hints() {
  for (unsigned i = 0; i < count; i++) prefetch(member(i));
  choose_range(key_of(member(0)->score), key_of(member(count - 1)->score), 0);
  for (unsigned i = 0; i < count; i++) slots()[i] = make_slot(hint_of(key_of(member(i)->score)), member(i));
}

void OrderedLeaf::narrow_if_coarse() {
  constexpr uint64_t kMinUsedCells = kCells / 64;
  if (count == 0 || (hint(count - 1) - hint(0)) / 2 >= kMinUsedCells) return;
  if (std::any_of(slots(), slots() + count, [](uint64_t slot) { return (slot >> kPointerBits) % 2 != 0; }))
    compute_hints();
}

void OrderedLeaf::insert(unsigned at, ScoredMember* m) {
  DCHECK(count < capacity && reinterpret_cast<uint64_t>(m) <= kPointerMask);
  const uint64_t key = key_of(m->score);
  if (!covers(key)) widen_to(key, key, 0);
  memmove(slots() + at + 1, slots() + at, (count - at) * sizeof(uint64_t));
  slots()[at] = make_slot(hint_of(key), m);
  count++;
}

void OrderedLeaf::erase(unsigned at, unsigned n) {
  count -= n;
  memmove(slots() + at, slots() + at + n, (count - at) * sizeof(uint64_t));
}

bool OrderedLeaf::try_rescore(unsigned at, double score) {
  const uint64_t key = key_of(score), wanted = hint_of(key);
  if (at == 0 || at + 1 == count || !covers(key) || hint(at - 1) >= wanted || hint(at + 1) <= wanted)
    return false;
  member(at)->score = score;
  slots()[at] = make_slot(wanted, member(at));
  return true;
}

void OrderedLeaf::fill(std::span<ScoredMember* const> members) {
  for (const ScoredMember* m : members) slots()[count++] = make_slot(0, m);
  compute_hints();
}

void OrderedLeaf::take_from(OrderedLeaf& other, unsigned first, unsigned n, unsigned at) {
  CHECK(count + n <= capacity && first + n <= other.count);
  if (n == 0) return;
  widen_to(other.rough_key(other.hint(first)), other.rough_key(other.hint(first + n - 1)), other.shift_);
  memmove(slots() + at + n, slots() + at, (count - at) * sizeof(uint64_t));
  for (unsigned i = 0; i < n; i++)
    slots()[at + i] = make_slot(hint_of(other.rough_key(other.hint(first + i))), other.member(first + i));
  count += n;
  other.erase(first, n);
  narrow_if_coarse();
  other.narrow_if_coarse();
}

}  // namespace kvasir
