// A sorted set of a few hundred members in one allocation. It exists only in memory.
//
//   | Header 8 | tag u8 × slots | offset u16 × (slots + 1) | record ... |
//   record: | member | score |
//
// Tags, offsets and records are in the order of the members, so a rank is an index. A tag is the low byte of
// the member's hash, and a search compares only the members that have its tag. Record i lies between offsets
// i and i + 1.
//
// A score is read from its end, where the top three bits give its form:
//
//   1..7   that many bytes, whose other bits are a signed integer
//   0      a double in the eight bytes before; -0 has this form
//
// The classes are handles of one pointer. A change may move the memory, so the owner must store data() again.
#pragma once

#include <bit>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <optional>

#include "base/check.h"
#include "base/strings/slice.h"
#include "dict/bucket.h"

namespace kvasir {

class PackedZsetView {
 public:
  // Beyond about 256 members, the tree is faster. The rest is for a feed that is trimmed to 256 after it has
  // grown.
  static constexpr size_t kMaxMembers = 272;
  // The limit when a member is added. New scores may lengthen the records beyond it.
  static constexpr size_t kMaxRecordBytes = 20 * 1024;

  explicit PackedZsetView(const void* data) : p_(static_cast<uint8_t*>(const_cast<void*>(data))) {}

  [[nodiscard]] unsigned size() const { return header().count; }
  [[nodiscard]] const void* address() const { return p_; }
  // The bytes at address(), with and without the unused slots.
  [[nodiscard]] size_t bytes() const { return records_at(header().slots) + record_bytes(); }
  [[nodiscard]] size_t needed_bytes() const { return records_at(size()) + record_bytes(); }
  static size_t record_size(Slice member, double score);
  [[nodiscard]] bool fits(Slice member, double score) const {
    return size() < kMaxMembers && record_bytes() + record_size(member, score) <= kMaxRecordBytes;
  }

  [[nodiscard]] Slice member(unsigned rank) const {
    const uint8_t *const start = record(rank), *const end = record(rank + 1);
    const unsigned form = end[-1] >> (8 - kFormBits);
    return {reinterpret_cast<const char*>(start),
            static_cast<size_t>(end - start) - (form == 0 ? kDoubleSize : form)};
  }
  [[nodiscard]] double score(unsigned rank) const {
    // The eight bytes that end with the score lie inside the allocation, because the Header comes first.
    const uint8_t* const end = record(rank + 1);
    uint64_t word;
    memcpy(&word, end - sizeof word, sizeof word);
    if (const auto form = static_cast<unsigned>(word >> (64 - kFormBits)); form != 0)
      return static_cast<double>(static_cast<int64_t>(word << kFormBits) >> (64 + kFormBits - 8 * form));
    memcpy(&word, end - kDoubleSize, sizeof word);
    return std::bit_cast<double>(word);
  }
  // The member's rank. `hash` is its hash_bytes().
  [[nodiscard]] std::optional<unsigned> find(Slice member, uint64_t hash) const;
  // One step of a scan: emit(Slice member, double score). The tags stand in for the buckets of a Dict, so a
  // cursor keeps its meaning when the set is converted.
  template <class F>
  uint64_t scan(uint64_t cursor, F&& emit) const {
    constexpr unsigned kMembersPerStep = 8;
    const uint64_t mask = std::bit_ceil(size() / kMembersPerStep) - 1;
    static_assert(kMaxMembers / kMembersPerStep <= UINT8_MAX);
    for (unsigned i = 0; i < size(); i++) {
      if (((tags()[i] ^ cursor) & mask) == 0) emit(member(i), score(i));
    }
    return dict::next_cursor(cursor, mask);
  }
  // Whether the members are in order and have their tags. Takes linear time.
  [[nodiscard]] bool is_consistent() const;

 protected:
  static constexpr unsigned kFormBits = 3, kDoubleSize = sizeof(double) + 1;
  static_assert(kMaxRecordBytes + kMaxMembers * kDoubleSize <= UINT16_MAX);

  struct Header {
    uint32_t count;
    uint32_t slots;  // even
  };
  class Score;

  static size_t records_at(size_t slots) { return sizeof(Header) + slots + (slots + 1) * sizeof(uint16_t); }
  [[nodiscard]] Header& header() const { return *reinterpret_cast<Header*>(p_); }
  [[nodiscard]] uint8_t* tags() const { return p_ + sizeof(Header); }
  [[nodiscard]] uint16_t* offsets() const { return reinterpret_cast<uint16_t*>(tags() + header().slots); }
  // `rank` may be size(), for the end of the records.
  [[nodiscard]] uint8_t* record(unsigned rank) const {
    DCHECK(rank <= size());
    return p_ + records_at(header().slots) + offsets()[rank];
  }
  [[nodiscard]] size_t record_bytes() const { return offsets()[size()]; }
  // Whether the member with that rank sorts before this one.
  [[nodiscard]] bool precedes(unsigned rank, Slice member, double score) const;
  [[nodiscard]] unsigned count_before(Slice member, double score) const;

  uint8_t* p_;
};

class PackedZset : public PackedZsetView {
 public:
  explicit PackedZset(void* data) : PackedZsetView(data) {}
  // Empty, with room for that many members and bytes of records.
  static PackedZset make(size_t members, size_t record_bytes);
  static PackedZset copy_of(const PackedZsetView& other);

  [[nodiscard]] void* data() const { return p_; }
  // May run on any thread.
  void destroy() const;

  // In these two, `member` must not point into the set. Precondition of insert(): it is new, and fits().
  void insert(Slice member, uint64_t hash, double score);
  void rescore(unsigned rank, Slice member, double score);
  // Removes the ranks [first, end).
  void erase(unsigned first, unsigned end);

 private:
  // Slots are added this many at a time, since that moves all records.
  static constexpr unsigned kSlotStep = 8;

  void reserve(size_t bytes);
  // Precondition: the allocation has room.
  void set_slots(unsigned slots);
  void remove_records(unsigned first, unsigned end);
  void write(unsigned rank, uint8_t tag, Slice member, const Score& score);
};

}  // namespace kvasir
