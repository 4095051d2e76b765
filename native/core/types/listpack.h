// Listpack: a sequence of strings and integers in one allocation, readable from either end. Byte-compatible
// with Valkey's, since DUMP, RDB and stream nodes carry listpacks verbatim.
//
//   | total bytes u32 | elements u16 | element ... | 0xFF |        little endian; a count of 65535: unknown
//   element: | encoding and length | bytes | size of the first two parts, readable backwards |
//
//   0xxxxxxx          integer 0..127             1111 0001  int16      1111 0000  string, length u32
//   10xxxxxx          string, length 6 bits      1111 0010  int24      1111 0100  int64
//   110xxxxx x8       integer of 13 bits         1111 0011  int32      1111 1111  end
//   1110xxxx x8       string, length 12 bits
//
// A Listpack is a non-owning handle of one pointer. The entry or quicklist node that stores the pointer owns
// the memory and destroys it. A change may reallocate, so the owner must store data() again afterwards. A
// position is an element's byte offset; 0 means none. A change invalidates all later positions.
//
// Text that is the canonical form of an int64 is stored as an integer and reads back as that text.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>

#include "base/math/numbers.h"
#include "base/strings/copy.h"
#include "base/strings/slice.h"

namespace kvasir {

// An element's value. `text` points into the listpack.
struct ListpackItem {
  bool is_int = false;
  int64_t number = 0;
  Slice text;

  // As a client sees it; an integer is written to tmp (kInt64Chars + 1 bytes at least).
  Slice str(char* tmp) const { return is_int ? Slice(tmp, format_i64(tmp, number)) : text; }
  [[nodiscard]] size_t size() const {
    return !is_int      ? text.size
           : number < 0 ? 1 + decimal_digits(0 - static_cast<uint64_t>(number))
                        : decimal_digits(static_cast<uint64_t>(number));
  }
};

// A search string, parsed once for comparison with many elements.
class ListpackNeedle {
 public:
  explicit ListpackNeedle(Slice text) : text_(text) {
    is_number_ = may_be_integer(text) && parse_i64(text, &number_);
  }
  [[nodiscard]] const Slice& text() const { return text_; }

 private:
  friend class Listpack;
  friend class ListpackView;
  Slice text_;
  int64_t number_ = 0;
  bool is_number_;
};

// The read-only part of Listpack.
class ListpackView {
 public:
  using Pos = uint32_t;
  static constexpr Pos kNone = 0;
  static constexpr size_t kHeader = 6;
  static constexpr size_t kEmpty = 7;  // size of an empty listpack
  // The size limit that fits() enforces. The format itself could hold 4 GiB.
  static constexpr size_t kMaxBytes = size_t{1} << 30;

  // Only Listpack, which is made from writable memory, writes through p_.
  explicit ListpackView(const void* data) : p_(static_cast<uint8_t*>(const_cast<void*>(data))) {}

  [[nodiscard]] size_t bytes() const {
    uint32_t n;
    memcpy(&n, p_, 4);
    return n;
  }
  [[nodiscard]] Slice image() const { return {reinterpret_cast<const char*>(p_), bytes()}; }
  // The allocated size.
  [[nodiscard]] size_t footprint() const;
  // The number of elements. O(n) from 65535 elements on.
  [[nodiscard]] size_t size() const {
    return stored_count() != kManyElements ? stored_count() : count_elements();
  }
  [[nodiscard]] bool empty() const { return p_[kHeader] == kEnd; }
  // Whether `more` bytes of new text may be added.
  [[nodiscard]] bool fits(size_t more) const { return more <= kMaxBytes && bytes() + more <= kMaxBytes; }

  // --- reading ---
  [[nodiscard]] Pos first() const { return empty() ? kNone : static_cast<Pos>(kHeader); }
  [[nodiscard]] Pos last() const { return empty() ? kNone : before(static_cast<Pos>(bytes() - 1)); }
  [[nodiscard, gnu::always_inline]] Pos next(Pos at) const {
    const Pos n = at + element_bytes(at);
    return p_[n] == kEnd ? kNone : n;
  }
  [[nodiscard]] Pos prev(Pos at) const { return at == kHeader ? kNone : before(at); }
  // The element at an index; a negative one counts from the end (-1 is the last). Scans from the nearer end.
  [[nodiscard]] Pos at(int64_t index) const;
  [[nodiscard]] ListpackItem get(Pos at) const;
  // Returns the element at *at and advances *at to the next element or end_pos().
  [[gnu::always_inline]] ListpackItem take(Pos* at) const {
    const uint8_t* p = p_ + *at;
    if (p[0] < 0x80) {  // a small integer: the common case in stream nodes
      *at += 2;
      ListpackItem item;
      item.is_int = true;
      item.number = p[0];
      return item;
    }
    if (p[0] < 0xc0) {  // a short text
      const size_t n = p[0] & 0x3f;
      *at += static_cast<Pos>(n + 2);
      ListpackItem item;
      item.text = {reinterpret_cast<const char*>(p) + 1, n};
      return item;
    }
    const ListpackItem item = get(*at);
    *at += element_bytes(*at);
    return item;
  }
  // The position `count` elements after `at`. Precondition: that many elements exist.
  [[nodiscard]] Pos skip(Pos at, uint64_t count) const {
    for (; count > 0; count--) at += element_bytes(at);
    return at;
  }
  // Whether the element at `at` reads as the text.
  [[nodiscard]] bool equals(Pos at, const ListpackNeedle& needle) const;
  [[nodiscard]] bool equals(Pos at, Slice text) const { return equals(at, ListpackNeedle(text)); }
  // The first element from `from` on that equals the text. Skips `skip` elements after each comparison, so
  // skip = 1 compares only the keys of key-value pairs.
  [[nodiscard]] Pos find(Pos from, const ListpackNeedle& needle, unsigned skip = 0) const;
  [[nodiscard]] Pos find(Pos from, Slice text, unsigned skip = 0) const {
    return find(from, ListpackNeedle(text), skip);
  }
  // The position after the last element. insert_before() at this position appends.
  [[nodiscard]] Pos end_pos() const { return static_cast<Pos>(bytes() - 1); }

 protected:
  class Stepper;
  static constexpr uint8_t kEnd = 0xff;
  static constexpr uint16_t kManyElements = 0xffff;

  // The size of an element by its first byte; 0 if that byte does not determine it.
  static constexpr std::array<uint8_t, 256> kBytesByHead = [] {
    std::array<uint8_t, 256> bytes{};
    for (unsigned b = 0; b < 0xe0; b++)
      bytes[b] = static_cast<uint8_t>(b < 0x80 ? 2 : b < 0xc0 ? 2 + (b & 0x3f) : 3);
    bytes[0xf1] = 4;
    bytes[0xf2] = 5;
    bytes[0xf3] = 6;
    bytes[0xf4] = 10;
    return bytes;
  }();

  static size_t back_size(size_t body);
  static size_t read_back(const uint8_t* p);
  [[nodiscard]] size_t body_bytes(Pos at) const;
  [[nodiscard, gnu::always_inline]] Pos element_bytes(Pos at) const {
    if (const Pos n = kBytesByHead[p_[at]]; n != 0) [[likely]]
      return n;
    return long_element_bytes(at);
  }
  [[nodiscard, gnu::noinline]] Pos long_element_bytes(Pos at) const;
  [[nodiscard, gnu::noinline]] size_t count_elements() const;
  [[nodiscard]] Pos before(Pos at) const;
  [[nodiscard]] uint16_t stored_count() const {
    uint16_t n;
    memcpy(&n, p_ + 4, 2);
    return n;
  }

  uint8_t* p_;
};

class Listpack : public ListpackView {
 public:
  explicit Listpack(void* data) : ListpackView(data) {}
  // An empty listpack with `capacity` bytes allocated in total.
  static Listpack make(size_t capacity = kEmpty);
  // A copy of the bytes, which must be a valid listpack.
  static Listpack copy_of(Slice bytes);
  void destroy();

  [[nodiscard]] void* data() const { return p_; }

  // --- writing; each returns the position of the new element ---
  Pos append(Slice text) { return insert_before(end_pos(), text); }
  Pos prepend(Slice text) { return insert_before(static_cast<Pos>(kHeader), text); }
  Pos append_int(int64_t v) { return insert_int_before(end_pos(), v); }
  Pos insert_before(Pos at, Slice text);
  Pos insert_after(Pos at, Slice text) { return insert_before(at + element_bytes(at), text); }
  Pos insert_int_before(Pos at, int64_t v);
  // Inserts two elements with one move of the tail. The texts must not point into this listpack.
  Pos insert_pair_before(Pos at, Slice first, const ListpackItem& second);
  Pos replace(Pos at, Slice text);
  Pos replace_int(Pos at, int64_t v);
  // Removes up to `count` elements from `at` on. Returns the position of the next element, or kNone.
  Pos erase(Pos at, size_t count = 1);
  // Removes the first (or last) `limit` elements that equal the needle; 0 means all. Returns the number
  // removed.
  size_t erase_equal(const ListpackNeedle& needle, size_t limit, bool last_ones);
  // Removes the first `limit` elements for which matches(Pos) holds, and returns their number. `matches` may
  // read only the element that it is given.
  template <class F>
  size_t erase_if(size_t limit, const F& matches) {
    size_t removed = 0;
    Pos to = kHeader;    // where the next run goes
    Pos from = kHeader;  // where it starts now
    const auto move_run = [&](Pos end) {
      if (to != from) memmove(p_ + to, p_ + from, end - from);
      to += end - from;
    };
    for (Pos at = kHeader, behind = at; p_[at] != kEnd && removed < limit; at = behind) {
      behind = at + element_bytes(at);
      if (!matches(at)) continue;
      move_run(at);
      from = behind;
      removed++;
    }
    if (removed == 0) return 0;
    move_run(static_cast<Pos>(bytes()));
    shrink_to(to);
    count_changed(-static_cast<int64_t>(removed));
    return removed;
  }
  // Appends copies of the elements of `other`.
  void append_all(const Listpack& other);
  // Grows the allocation to at least `total` bytes.
  void reserve(size_t total);
  // Releases unused capacity.
  void shrink();

  // --- untrusted input ---
  // Checks the structure: every element is within bounds, and forward and backward lengths agree.
  static bool valid(Slice image);
  // As valid(), and also calls `each` for every item. The listpack is rejected if `each` returns false.
  template <class F>
  static bool valid(Slice image, F&& each) {
    if (!valid(image)) return false;
    const ListpackView lp(image.data);
    for (Pos at = lp.first(); at != kNone; at = lp.next(at)) {
      if (!each(lp.get(at))) return false;
    }
    return true;
  }
  // The bytes that append() would add for this text.
  static size_t cost(Slice text);

 private:
  friend class ListpackAppender;

  // An element as it will be written.
  struct Encoded {
    uint8_t head[9];
    uint8_t head_size;
    Slice text;
    [[nodiscard]] size_t body() const { return head_size + text.size; }
    [[nodiscard]] size_t size() const { return body() + back_size(body()); }
    // Returns the address after the element.
    [[gnu::always_inline]] uint8_t* write(uint8_t* to) const {
      const size_t n = body();
      to[0] = head[0];
      if (head_size > 1)
        copy_short(reinterpret_cast<char*>(to), reinterpret_cast<const char*>(head),
                   std::min<size_t>(head_size, sizeof head));
      copy_short(reinterpret_cast<char*>(to) + head_size, text.data, text.size);
      if (n > 127) return write_back(to + n, n);
      to[n] = static_cast<uint8_t>(n);
      return to + n + 1;
    }
  };
  static Encoded encode(Slice text);
  static Encoded encode_int(int64_t v);
  static uint8_t* write_back(uint8_t* p, size_t body);
  // Replaces the `old_size` bytes at `at` with the element.
  Pos splice(Pos at, size_t old_size, const Encoded& e);
  Pos splice_copy(Pos at, size_t old_size, Encoded e);
  void resize_at(Pos at, size_t old_size, size_t new_size);
  // Sets a smaller size, and reallocates if less than half of the allocation is in use.
  void shrink_to(size_t bytes);
  void set_bytes(size_t n) {
    const auto v = static_cast<uint32_t>(n);
    memcpy(p_, &v, 4);
  }
  void set_stored_count(size_t n) {
    const auto v = n >= kManyElements ? kManyElements : static_cast<uint16_t>(n);
    memcpy(p_ + 4, &v, 2);
  }
  // Adjusts the header's element count. If it is kManyElements, a removal has to recount.
  void count_changed(int64_t by);
};

}  // namespace kvasir
