// A small hash in one allocation, with its fields in the order of insertion. It exists only in memory: files
// and DUMP payloads have Valkey's formats (datatypes/hash/hash_codec.cc).
//
//   | Header 8 | Deadlines 16, once a field has had one | record ... |
//   record: | deadline, if any | name | value |
//
// Each part of a record starts with a head byte:
//
//   0..231     text of that length           248   text, length u16
//   232..239   integer of 1 to 8 bytes       249   text, length u32
//   240..247   deadline of 1 to 8 bytes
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

#include "base/slice.h"
#include "types/listpack.h"
#include "types/type.h"

namespace kvasir {

class PackedHashView {
 public:
  // The offset of a record.
  using Pos = uint32_t;
  static constexpr int64_t kNever = std::numeric_limits<int64_t>::max();
  static constexpr size_t kMaxBytes = size_t{1} << 30;

  struct Record {
    ListpackItem name, value;
    int64_t deadline = kNoExpiry;
  };

  explicit PackedHashView(const void* data) : p_(static_cast<uint8_t*>(const_cast<void*>(data))) {}

  [[nodiscard]] const void* address() const { return p_; }
  [[nodiscard]] size_t size() const { return header().count; }
  [[nodiscard]] size_t bytes() const { return header().bytes; }
  // Whether `more` bytes of text may be added.
  [[nodiscard]] bool fits(size_t more) const { return more <= kMaxBytes && bytes() + more <= kMaxBytes; }
  [[nodiscard]] bool has_deadlines() const { return header().dated && deadlines().earliest != kNoExpiry; }
  // kNever if no field has a deadline.
  [[nodiscard]] int64_t earliest() const { return has_deadlines() ? deadlines().earliest : kNever; }
  // The deadline under which the keyspace's expiry index holds the hash; see hash_filed_ms() in hash.h.
  [[nodiscard]] int64_t filed_ms() const { return header().dated ? deadlines().filed_ms : kNoExpiry; }

  [[nodiscard]] Pos begin() const { return sizeof(Header) + (header().dated ? sizeof(Deadlines) : 0); }
  [[nodiscard]] Pos end() const { return header().bytes; }
  // end() if no field has that name.
  [[nodiscard]] Pos find(Slice name) const;
  [[nodiscard]] Pos next(Pos at) const { return skip(skip(name_at(at))); }
  [[nodiscard]] int64_t deadline(Pos at) const {
    return is_deadline(p_[at]) ? integer(at, p_[at] - kDeadline + 1) : kNoExpiry;
  }
  // Reads the record at `at`, and returns next(at).
  Pos read(Pos at, Record* out) const {
    out->deadline = deadline(at);
    return read_item(read_item(name_at(at), &out->name), &out->value);
  }

 protected:
  static constexpr unsigned kInteger = 232, kDeadline = 240, kText16 = 248, kText32 = 249;

  struct Header {
    uint32_t bytes;
    uint32_t count : 31, dated : 1;
  };
  struct Deadlines {
    int64_t filed_ms;
    int64_t earliest;  // exact; kNoExpiry if no field has a deadline
  };

  [[nodiscard]] Header& header() const { return *reinterpret_cast<Header*>(p_); }
  [[nodiscard]] Deadlines& deadlines() const { return *reinterpret_cast<Deadlines*>(p_ + sizeof(Header)); }

  static bool is_deadline(unsigned head) { return (head & ~7U) == kDeadline; }
  [[nodiscard]] Pos name_at(Pos at) const { return is_deadline(p_[at]) ? at + 2 + (p_[at] & 7U) : at; }
  // The position after the name or value at `at`.
  [[nodiscard]] Pos skip(Pos at) const {
    const unsigned head = p_[at];
    if (head < kInteger) return at + 1 + head;
    ListpackItem unused;
    return head < kDeadline ? at + 2 + (head & 7U) : read_item(at, &unused);
  }
  // The signed number in the `size` bytes after the head at `at`.
  [[nodiscard]] int64_t integer(Pos at, unsigned size) const {
    // Loads the eight bytes that end with the number. They lie inside the allocation, because the Header
    // comes first.
    int64_t word;
    memcpy(&word, p_ + at + 1 + size - sizeof word, sizeof word);
    return word >> (64 - 8 * size);
  }
  Pos read_item(Pos at, ListpackItem* out) const {
    const unsigned head = p_[at];
    out->is_int = head >= kInteger && head < kDeadline;
    if (out->is_int) {
      out->number = integer(at, head - kInteger + 1);
      return at + 2 + (head & 7U);
    }
    uint32_t size = head;
    if (head >= kText16) [[unlikely]] {
      const unsigned width = head == kText16 ? 2 : 4;
      size = static_cast<uint32_t>(integer(at, width)) & (head == kText16 ? 0xffffU : 0xffffffffU);
      at += width;
    }
    out->text = {reinterpret_cast<const char*>(p_) + at + 1, size};
    return at + 1 + size;
  }

  struct Part;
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
  // The bytes that a name or value takes.
  static size_t cost(Slice text);

  [[nodiscard]] void* data() const { return p_; }

  // The texts must not point into this hash. Precondition of append(): the name is new.
  void append(Slice name, Slice value, int64_t deadline);
  void set_value(Pos at, Slice value);
  void set_deadline(Pos at, int64_t deadline);
  void erase(Pos at);
  // Removes up to `max` fields whose deadline is before `time`, and returns their number. Each is passed to
  // removed(const Record&) first.
  template <class F>
  size_t erase_due(int64_t time, size_t max, F&& removed);
  // Precondition: `ms` is kNoExpiry, or a field has had a deadline.
  void set_filed_ms(int64_t ms);

 private:
  // Replaces `old_size` bytes at `at` by `new_size` bytes, which the caller writes to the returned address.
  uint8_t* resize(Pos at, size_t old_size, size_t new_size);
  // Adds the Deadlines if they are missing. Returns how far the records have moved.
  Pos make_dated();
  // Call after a field's deadline has changed. `before` and `after` may be kNoExpiry.
  void update_earliest(int64_t before, int64_t after);
  void find_earliest();
};

// The fields and values as a listpack, which the caller destroys. Precondition: no deadlines.
Listpack listpack_of(const PackedHashView& hash);

template <class F>
size_t PackedHash::erase_due(int64_t time, size_t max, F&& removed) {
  if (earliest() >= time) return 0;
  size_t n = 0;
  Pos to = begin();
  for (Pos at = to, after; at != end(); at = after) {
    Record record;
    after = read(at, &record);
    if (n < max && record.deadline != kNoExpiry && record.deadline < time) {
      removed(record);
      n++;
    } else {
      if (to != at) memmove(p_ + to, p_ + at, after - at);
      to += after - at;
    }
  }
  header().count -= n;
  resize(to, end() - to, 0);
  find_earliest();
  return n;
}

}  // namespace kvasir
