// A small hash in one allocation, with its fields in the order of insertion. It exists only in memory: files
// and DUMP payloads have Valkey's formats (datatypes/hash/hash_codec.cc).
//
//   | Header 8 | Deadlines 18, once a field has had one | record ... |
//   record: | deadline, if any | name | value |
//
// Hashes with the same names in the same order can share them (shared_names.h). Their records then have no
// name, and the Header points to the list of names. An expiry must not copy the names back, which would raise
// memory use without any write. So a field that leaves a hash with Deadlines becomes *absent*: its name stays
// in the list, and its record shrinks to one byte. Absent fields after the last present one have no record.
//
// While all deadlines are equal, the records have only a mark for the *common* deadline. A second deadline
// writes them all out, and they stay so until no field has one.
//
// Each part of a record starts with a head byte:
//
//   0..229     text of that length           240        the common deadline
//   230, 231   text, length u16 or u32       241..248   deadline of 1 to 8 bytes
//   232..239   integer of 1 to 8 bytes       249        the whole record of an absent field
//
// Text that is the canonical form of an int64 is stored as an integer, and every part has its shortest form,
// so equal names have equal bytes.
//
// The classes are handles of one pointer. A change may move the memory, so the owner must store data() again.
// A change also invalidates all positions.
#pragma once

#include <cstdint>
#include <cstring>
#include <limits>
#include <span>
#include <string>

#include "base/strings/slice.h"
#include "types/hash/shared_names.h"
#include "types/listpack.h"
#include "types/type.h"

namespace kvasir {

class PackedHashView {
 public:
  // The position of a field.
  struct Pos {
    uint32_t record;    // offset in the hash
    uint32_t name = 0;  // offset in the shared names, if there are any
    bool operator==(const Pos& other) const { return record == other.record; }
  };
  static constexpr int64_t kNever = std::numeric_limits<int64_t>::max();
  static constexpr size_t kMaxBytes = size_t{1} << 30;

  struct Record {
    ListpackItem name, value;
    int64_t deadline = kNoExpiry;
  };

  explicit PackedHashView(const void* data) : p_(static_cast<uint8_t*>(const_cast<void*>(data))) {}

  [[nodiscard]] const void* address() const { return p_; }
  [[nodiscard]] size_t size() const {
    return shares_names() ? names()->count() - absent() : header().count();
  }
  [[nodiscard]] bool shares_names() const { return header().shared(); }
  // The number of shared names without a field.
  [[nodiscard]] size_t absent() const { return header().dated() ? deadlines().absent : 0; }
  // The size with the names, shared or not, so that sharing never decides a hash's encoding.
  [[nodiscard]] size_t bytes() const { return own_bytes() + (shares_names() ? names()->bytes() : 0); }
  // Like bytes(), but an absent field's name does not count. It is taken to have the average length.
  [[nodiscard]] size_t bytes_in_use() const {
    return absent() == 0 ? bytes() : own_bytes() + names()->bytes() * size() / names()->count();
  }
  // The bytes at address().
  [[nodiscard]] uint32_t own_bytes() const { return header().bytes(); }
  // Allocated bytes, with this hash's part of shared names.
  [[nodiscard]] size_t footprint() const;
  // Whether `more` bytes of text may be added.
  [[nodiscard]] bool fits(size_t more) const { return more <= kMaxBytes && bytes() + more <= kMaxBytes; }
  [[nodiscard]] bool has_deadlines() const { return header().dated() && deadlines().earliest != kNoExpiry; }
  // kNever if no field has a deadline.
  [[nodiscard]] int64_t earliest() const { return has_deadlines() ? deadlines().earliest : kNever; }
  // The deadline under which the keyspace's expiry index holds the hash; see hash_filed_ms() in hash.h.
  [[nodiscard]] int64_t filed_ms() const { return header().dated() ? deadlines().filed_ms : kNoExpiry; }

  // The number of fields with a deadline if it is stored once for all, and otherwise 0.
  [[nodiscard]] size_t common_count() const { return header().dated() ? deadlines().common : 0; }

  [[nodiscard]] Pos begin() const { return after_absent({first_record()}); }
  [[nodiscard]] Pos end() const { return {own_bytes()}; }
  // end() if no field has that name.
  [[nodiscard]] Pos find(Slice name) const;
  // The same, but the search begins with the field at `from` and wraps around.
  [[nodiscard]] Pos find(Slice name, Pos from) const;
  [[nodiscard]] Pos next(Pos at) const { return after_absent(after_record(at)); }
  [[nodiscard, gnu::always_inline]] int64_t deadline(Pos at) const {
    const unsigned head = p_[at.record];
    if (head < kDeadline) return kNoExpiry;
    return head == kDeadline ? deadlines().earliest : integer(p_ + at.record, head - kDeadline);
  }
  [[gnu::always_inline]] void read_value(Pos at, ListpackItem* out) const {
    read_item(p_, value_at(at), out);
  }
  // Reads the field at `at`. Returns end(), or a position that only read() may take, for the next field.
  [[gnu::always_inline]] Pos read(Pos at, Record* out) const {
    out->deadline = kNoExpiry;
    if (p_[at.record] >= kDeadline) {
      if (p_[at.record] == kAbsent) [[unlikely]]
        at = after_absent(at);
      out->deadline = deadline(at);
      at.record = after_deadline(at.record);
    }
    if (shares_names()) {
      at.name = read_item(names()->data(), at.name, &out->name);
    } else {
      at.record = read_item(p_, at.record, &out->name);
    }
    return {read_item(p_, at.record, &out->value), at.name};
  }
  // Whether the Deadlines agree with the records. Takes linear time.
  [[nodiscard]] bool is_consistent() const;

 protected:
  static constexpr unsigned kText16 = 230, kText32 = 231, kInteger = 232, kDeadline = 240, kAbsent = 249;

  // From the highest bit:  | shared 0 | dated | count 30            | bytes 32 |
  //                        | shared 1 | dated | address of names 48 | bytes 14 |
  class Header {
   public:
    static constexpr unsigned kSharedSizeBits = 14;

    Header(size_t count, size_t bytes, bool dated) : word_((dated ? kDated : 0) | count << 32 | bytes) {}
    Header(const SharedNames* names, size_t bytes, bool dated)
        : word_(kShared | (dated ? kDated : 0) | reinterpret_cast<uintptr_t>(names) << kSharedSizeBits |
                bytes) {}

    [[nodiscard]] bool shared() const { return (word_ & kShared) != 0; }
    [[nodiscard]] bool dated() const { return (word_ & kDated) != 0; }
    [[nodiscard]] uint32_t bytes() const {
      return static_cast<uint32_t>(shared() ? word_ % (1U << kSharedSizeBits) : word_);
    }
    [[nodiscard]] size_t count() const { return word_ % kDated >> 32; }
    [[nodiscard]] SharedNames* names() const {
      return reinterpret_cast<SharedNames*>(word_ % kDated >> kSharedSizeBits);
    }
    void set_dated() { word_ |= kDated; }
    void resize(size_t removed, size_t added) { word_ += added - removed; }
    void recount(size_t removed, size_t added) { word_ += (added - removed) << 32; }

   private:
    static constexpr uint64_t kShared = uint64_t{1} << 63, kDated = uint64_t{1} << 62;
    uint64_t word_;
  };
  struct [[gnu::packed]] Deadlines {
    int64_t filed_ms = kNoExpiry;
    int64_t earliest = kNoExpiry;  // exact; kNoExpiry if no field has a deadline
    uint8_t common = 0;            // see common_count()
    uint8_t absent = 0;            // shared names without a field
  };

  [[nodiscard]] Header& header() const { return *reinterpret_cast<Header*>(p_); }
  [[nodiscard]] Deadlines& deadlines() const { return *reinterpret_cast<Deadlines*>(p_ + sizeof(Header)); }

  [[nodiscard]] SharedNames* names() const { return header().names(); }
  [[nodiscard]] uint32_t first_record() const {
    return static_cast<uint32_t>(sizeof(Header) + (header().dated() ? sizeof(Deadlines) : 0));
  }
  // These three take the record of a field that is present.
  [[nodiscard, gnu::always_inline]] uint32_t after_deadline(uint32_t record) const {
    return p_[record] >= kDeadline ? record + 1 + (p_[record] - kDeadline) : record;
  }
  [[nodiscard, gnu::always_inline]] uint32_t value_at(Pos at) const {
    const uint32_t part = after_deadline(at.record);
    return shares_names() ? part : skip(p_, part);
  }
  [[nodiscard, gnu::always_inline]] Pos after_record(Pos at) const {
    if (shares_names() && p_[at.record] < kText16)
      return {skip(p_, at.record), skip(names()->data(), at.name)};
    return {skip(p_, value_at(at)), shares_names() ? skip(names()->data(), at.name) : 0};
  }
  // The first present field from `at` on, or end().
  [[nodiscard, gnu::always_inline]] Pos after_absent(Pos at) const {
    if (absent() == 0) return at;
    while (at != end() && p_[at.record] == kAbsent) at = {at.record + 1, skip(names()->data(), at.name)};
    return at;
  }

  // These read a part at offset `at` of a hash or of shared names, and return the offset after it.
  [[gnu::always_inline]] static uint32_t skip(const uint8_t* base, uint32_t at) {
    const unsigned head = base[at];
    if (head < kText16) [[likely]]
      return at + 1 + head;
    ListpackItem unused;
    return read_item(base, at, &unused);
  }
  [[gnu::always_inline]] static uint32_t read_item(const uint8_t* base, uint32_t at, ListpackItem* out) {
    const unsigned head = base[at];
    out->is_int = head >= kInteger;
    if (out->is_int) {
      out->number = integer(base + at, head - kInteger + 1);
      return at + 2 + (head & 7U);
    }
    uint32_t size = head;
    if (head >= kText16) [[unlikely]] {
      const unsigned width = head == kText16 ? 2 : 4;
      size = static_cast<uint32_t>(integer(base + at, width)) & (head == kText16 ? 0xffffU : 0xffffffffU);
      at += width;
    }
    out->text = {reinterpret_cast<const char*>(base) + at + 1, size};
    return at + 1 + size;
  }
  // The signed number in the `size` bytes after `head`.
  static int64_t integer(const uint8_t* head, unsigned size) {
    // Loads the eight bytes that end with the number. They lie inside the allocation, because the Header or
    // the SharedNames object comes first.
    int64_t word;
    memcpy(&word, head + 1 + size - sizeof word, sizeof word);
    return word >> (64 - 8 * size);
  }

  class Stride;
  struct Part;
  // `stop` if the name is not in [from, stop).
  [[nodiscard]] Pos find_between(const Part& wanted, Pos from, Pos stop) const;
  [[nodiscard]] Pos find_among_dated(const Part& wanted, Pos from, Pos stop) const;
  [[nodiscard]] bool is_field(Pos at) const;

  uint8_t* p_;
};

class PackedHash : public PackedHashView {
 public:
  explicit PackedHash(void* data) : PackedHashView(data) {}
  // Empty, with room for records of that many bytes.
  static PackedHash make(size_t room = 0);
  // The copy's filed_ms() is kNoExpiry.
  static PackedHash copy_of(const PackedHashView& other);
  // Converts a listpack of distinct fields, each followed by its value. Precondition: at most kMaxBytes.
  static PackedHash of_listpack(const ListpackView& lp);
  // The bytes that these names and values take.
  static size_t cost(std::span<const Slice> texts);

  [[nodiscard]] void* data() const { return p_; }
  // May run on any thread.
  void destroy() const;

  // Offers the names for sharing, and drops them from the records if they are accepted. Adding or removing a
  // field can end the sharing, so call this after the last of several changes.
  void share_names(NameOrigin origin = NameOrigin::kWrite);
  // For a loaded hash whose own list of names does not exist: shares a longer list if that saves memory and
  // keeps bytes() within `max_bytes`. The other names become absent fields. Returns whether it has done so.
  bool share_wider_names(size_t max_bytes);
  // False if the hash shares its names already, or cannot share them whatever they are.
  [[nodiscard]] bool may_offer_names() const {
    return !shares_names() && size() <= SharedNames::kMaxCount && own_bytes() <= kMaxSharingBytes;
  }
  // The encoded names that the hash shares, or would share with others like it. Empty if it cannot share
  // them.
  [[nodiscard]] std::string sharable_names() const;

  // The texts must not point into this hash. Precondition of append(): the name is new. An absent field
  // gets its old place back.
  void append(Slice name, Slice value, int64_t deadline);
  // These two return the new position of the field.
  Pos set_value(Pos at, Slice value);
  Pos set_deadline(Pos at, int64_t deadline);
  // Changes the deadline of all fields that have one. Precondition: common_count() is not 0.
  void set_common_deadline(int64_t deadline);
  void erase(Pos at);
  // Removes up to `max` fields whose deadline is before `time`, and returns their number. Each is passed to
  // removed(const Record&) first.
  template <class F>
  size_t erase_due(int64_t time, size_t max, F&& removed);
  // Precondition: `ms` is kNoExpiry, or a field has had a deadline.
  void set_filed_ms(int64_t ms);

 private:
  // The limit on bytes() of a hash with shared names. Deadlines may be added beyond it.
  static constexpr size_t kMaxSharingBytes = size_t{1} << (Header::kSharedSizeBits - 1);
  static_assert(sizeof(Deadlines) + SharedNames::kMaxCount * (1 + sizeof(int64_t)) < kMaxSharingBytes);

  // Copies shared names back into the records, and drops the absent fields. Returns the new position of the
  // field at `at`.
  Pos unshare_names(Pos at = {0});
  // Replaces each mark of the common deadline by the deadline. Returns the same.
  Pos write_out_deadlines(Pos at);
  // Changes to the shared names that are the present ones followed by `name`. False if there are none.
  bool extend_shared_names(const Part& name);
  // Makes room for the record of an absent field, at the returned position. Returns {0} if the shared names
  // lack the name.
  Pos restore_absent(const Part& name, size_t record_size);
  // Counts `fields` more as absent, and drops the absent records after the last present field.
  void note_absent(size_t fields);
  // Replaces `old_size` bytes at `at` by `new_size` bytes, which the caller writes to the returned address.
  uint8_t* resize(uint32_t at, size_t old_size, size_t new_size);
  // Adds the Deadlines if they are missing. Returns how far the records have moved.
  uint32_t make_dated();
  // Call after a field's deadline has changed. `before` and `after` may be kNoExpiry. `at` is that field, or
  // what follows it if it was erased.
  void update_earliest(Pos at, int64_t before, int64_t after);
  // Call when the earliest deadline may have become later. Fields often share a deadline, so the search
  // begins at `from` and ends at a field that still has the old one.
  void find_earliest(Pos from);
};

// The fields and values as a listpack, which the caller destroys. Precondition: no deadlines.
Listpack listpack_of(const PackedHashView& hash);

template <class F>
size_t PackedHash::erase_due(int64_t time, size_t max, F&& removed) {
  if (earliest() >= time) return 0;
  size_t n = 0;
  uint32_t to = first_record();
  for (Pos at{to}, after = at; at != end(); at = after) {
    if (p_[at.record] == kAbsent) {
      after = {at.record + 1, skip(names()->data(), at.name)};
      p_[to++] = kAbsent;
      continue;
    }
    Record record;
    after = read(at, &record);
    if (n < max && record.deadline != kNoExpiry && record.deadline < time) {
      removed(record);
      n++;
      if (shares_names()) p_[to++] = kAbsent;
    } else {
      if (to != at.record) memmove(p_ + to, p_ + at.record, after.record - at.record);
      to += after.record - at.record;
    }
  }
  resize(to, own_bytes() - to, 0);
  shares_names() ? note_absent(n) : header().recount(n, 0);
  if (deadlines().common > 0) deadlines().common -= static_cast<uint8_t>(n);
  find_earliest(begin());
  return n;
}

}  // namespace kvasir
