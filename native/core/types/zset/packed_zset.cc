#include "types/zset/packed_zset.h"

#include <cmath>

#include "base/hashing/hash.h"
#include "base/memory/alloc.h"
#include "base/strings/copy.h"
#include "base/strings/same_bytes.h"
#include "types/zset/ordered_leaf.h"

namespace kvasir {

static_assert(std::endian::native == std::endian::little);

namespace {

// Moves `n` offsets, and adds `change` to each, modulo 2^16.
void move_offsets(uint16_t* to, const uint16_t* from, size_t n, size_t change) {
  memmove(to, from, n * sizeof *to);
  for (size_t i = 0; i < n; i++) to[i] = static_cast<uint16_t>(to[i] + change);
}

}  // namespace

// A score in its stored form.
class PackedZsetView::Score {
 public:
  explicit Score(double score) {
    constexpr double kLimit = int64_t{1} << (7 * 8 - kFormBits - 1);
    const int64_t number = std::abs(score) < kLimit ? static_cast<int64_t>(score) : 0;
    auto word = std::bit_cast<uint64_t>(score);
    if (std::bit_cast<uint64_t>(static_cast<double>(number)) == word) {
      const auto width =
          static_cast<unsigned>(std::bit_width(static_cast<uint64_t>(number < 0 ? ~number : number)));
      size_ = (width + kFormBits) / 8 + 1;
      const unsigned bits = 8 * size_ - kFormBits;
      word = uint64_t{size_} << bits | static_cast<uint64_t>(number) % (uint64_t{1} << bits);
    }
    memcpy(bytes_, &word, sizeof word);
  }
  [[nodiscard]] Slice bytes() const { return {bytes_, size_}; }

 private:
  char bytes_[kDoubleSize] = {};
  unsigned size_ = kDoubleSize;
};

size_t PackedZsetView::record_size(Slice member, double score) {
  return member.size + Score(score).bytes().size;
}

std::optional<unsigned> PackedZsetView::find(Slice member, uint64_t hash) const {
  const uint8_t *const first = tags(), *const end = first + size();
  for (const uint8_t* at = first;; at++) {
    at = static_cast<const uint8_t*>(memchr(at, static_cast<uint8_t>(hash), static_cast<size_t>(end - at)));
    if (at == nullptr) return std::nullopt;
    const auto rank = static_cast<unsigned>(at - first);
    if (same_bytes(this->member(rank), member)) return rank;
  }
}

bool PackedZsetView::precedes(unsigned rank, Slice member, double score) const {
  const double own = this->score(rank);
  return own != score ? own < score : compare(this->member(rank), member) < 0;
}

unsigned PackedZsetView::count_before(Slice member, double score) const {
  // Feeds and sliding windows add at the end.
  if (size() == 0 || precedes(size() - 1, member, score)) return size();
  return first_not_below(0, size() - 1, [&](unsigned i) { return precedes(i, member, score); });
}

bool PackedZsetView::is_consistent() const {
  for (unsigned i = 0; i < size(); i++) {
    if (tags()[i] != static_cast<uint8_t>(hash_bytes(member(i)))) return false;
    if (i > 0 && !precedes(i - 1, member(i), score(i))) return false;
  }
  return size() <= header().slots && offsets()[0] == 0 && bytes() <= mem_usable(p_);
}

PackedZset PackedZset::make(size_t members, size_t record_bytes) {
  CHECK(members <= kMaxMembers && record_bytes <= kMaxRecordBytes);
  const auto slots = static_cast<uint32_t>(members + members % 2);
  PackedZset set(mem_alloc(records_at(slots) + record_bytes));
  set.header() = {0, slots};
  set.offsets()[0] = 0;
  return set;
}

PackedZset PackedZset::copy_of(const PackedZsetView& other) {
  return PackedZset(memcpy(mem_alloc(other.bytes()), other.address(), other.bytes()));
}

void PackedZset::destroy() const { mem_free(p_); }

void PackedZset::reserve(size_t bytes) {
  if (bytes <= mem_usable(p_)) return;
  // Beyond the slabs there are no size classes, and each new member would move the set.
  constexpr size_t kLargeStep = 256;
  if (bytes > kMaxSlabObject) bytes += kLargeStep - bytes % kLargeStep;
  p_ = static_cast<uint8_t*>(mem_realloc(p_, bytes));
}

void PackedZset::set_slots(unsigned slots) {
  DCHECK(slots >= size() && slots % 2 == 0);
  const auto move_records = [this, slots, from = record(0), n = record_bytes()] {
    memmove(p_ + records_at(slots), from, n);
  };
  const bool grows = slots > header().slots;
  if (grows) move_records();
  memmove(tags() + slots, offsets(), (size() + 1) * sizeof(uint16_t));
  if (!grows) move_records();
  header().slots = slots;
}

void PackedZset::write(unsigned rank, uint8_t tag, Slice member, const Score& score) {
  tags()[rank] = tag;
  char* const to = reinterpret_cast<char*>(record(rank));
  copy_short(to, member.data, member.size);
  copy_short(to + member.size, score.bytes().data, score.bytes().size);
  DCHECK(rank == 0 || precedes(rank - 1, member, this->score(rank)));
  DCHECK(rank + 1 == size() || !precedes(rank + 1, member, this->score(rank)));
}

void PackedZset::insert(Slice member, uint64_t hash, double score) {
  const Score stored(score);
  const size_t added = member.size + stored.bytes().size;
  const unsigned count = size(), rank = count_before(member, score);
  CHECK(count < kMaxMembers && record_bytes() + added <= UINT16_MAX);
  const unsigned slots = count < header().slots ? header().slots : count + kSlotStep;
  reserve(records_at(slots) + record_bytes() + added);
  if (slots != header().slots) set_slots(slots);
  memmove(record(rank) + added, record(rank), record_bytes() - offsets()[rank]);
  move_offsets(offsets() + rank + 1, offsets() + rank, count + 1 - rank, added);
  memmove(tags() + rank + 1, tags() + rank, count - rank);
  header().count++;
  write(rank, static_cast<uint8_t>(hash), member, stored);
}

void PackedZset::rescore(unsigned rank, Slice member, double score) {
  const Score stored(score);
  const uint8_t tag = tags()[rank];
  uint16_t* const offset = offsets();
  const size_t length = member.size + stored.bytes().size;
  if (offset[rank] + length != offset[rank + 1]) {
    remove_records(rank, rank + 1);
    return insert(member, tag, score);
  }
  // Only the members between the two places move.
  unsigned to = count_before(member, score);
  if (to > rank) {
    to--;
    memmove(record(rank), record(rank + 1), offset[to + 1] - offset[rank + 1]);
    move_offsets(offset + rank + 1, offset + rank + 2, to - rank, 0 - length);
    memmove(tags() + rank, tags() + rank + 1, to - rank);
  } else {
    memmove(record(to) + length, record(to), offset[rank] - offset[to]);
    move_offsets(offset + to + 1, offset + to, rank - to, length);
    memmove(tags() + to + 1, tags() + to, rank - to);
  }
  write(to, tag, member, stored);
}

void PackedZset::remove_records(unsigned first, unsigned end) {
  CHECK(first <= end && end <= size());
  const size_t removed = offsets()[end] - offsets()[first];
  memmove(record(first), record(end), record_bytes() - offsets()[end]);
  move_offsets(offsets() + first, offsets() + end, size() + 1 - end, 0 - removed);
  memmove(tags() + first, tags() + end, size() - end);
  header().count -= end - first;
}

void PackedZset::erase(unsigned first, unsigned end) {
  remove_records(first, end);
  // The margin keeps a set whose size goes up and down from being moved each time.
  if (needed_bytes() * 4 >= mem_usable(p_) * 3) return;
  set_slots(size() + size() % 2);
  p_ = static_cast<uint8_t*>(mem_realloc(p_, bytes()));
}

}  // namespace kvasir
