// A hash field with its value and optional deadline, in one allocation. A BigHash's dict points to these.
//
//   | flags 1 | field length 1 or 4 | deadline 0 or 8 | value length 1 or 2, or StrBuf* 8 | field | value |
//
// A value of more than kMaxEmbedded bytes is a StrBuf, which replies share. The flags determine the offsets,
// so a lookup reads only the header and the field name, which share a cache line.
//
// assign() changes a field in place if the new value fits, and reallocates it otherwise.
#pragma once

#include <array>
#include <cstdint>
#include <cstring>
#include <limits>
#include <utility>

#include "base/memory/alloc.h"
#include "base/memory/relocator.h"
#include "base/strings/slice.h"
#include "base/strings/strbuf.h"
#include "types/type.h"

namespace kvasir {

// Decides which fields the running command treats as expired. By default, none.
struct FieldClock {
  // A field with an earlier deadline is hidden.
  int64_t hidden_before = std::numeric_limits<int64_t>::min();
  // A deadline up to this time has passed: setting it deletes the field at once, and a field that has it
  // counts as expired when it is overwritten.
  int64_t past_until = std::numeric_limits<int64_t>::min();

  [[nodiscard]] bool hides(int64_t deadline) const {
    return deadline != kNoExpiry && deadline < hidden_before;
  }
  [[nodiscard]] bool past(int64_t deadline) const { return deadline != kNoExpiry && deadline <= past_until; }
};

// A value to store. If `buffer` is set, `text` is its whole content, and a long value shares the buffer
// instead of being copied.
struct HashInput {
  Slice text;
  const StrBuf* buffer = nullptr;
};

class HashField {
 public:
  static constexpr size_t kMaxEmbedded = 1024;

  static HashField* make(Slice field, const HashInput& value, int64_t deadline);
  static HashField* copy_of(const HashField& f);
  static void destroy(HashField* f);
  // Sets f's value and deadline, and returns the field's new address. If the address differs, f has been
  // freed.
  static HashField* assign(HashField* f, const HashInput& value, int64_t deadline);
  // Like assign(), but keeps the value.
  static HashField* redate(HashField* f, int64_t deadline);

  [[nodiscard]] Slice field() const {
    const char* p = bytes();
    const auto flags = static_cast<uint8_t>(*p);
    if ((flags & kLongField) == 0) return {p + kHead[flags], static_cast<uint8_t>(p[1])};
    uint32_t n;
    memcpy(&n, p + 1, sizeof n);
    return {p + kHead[flags], n};
  }
  // The buffer that holds the value; nullptr if it is embedded.
  [[nodiscard]] const StrBuf* buffer() const {
    if ((flags() & kBuffer) == 0) return nullptr;
    const StrBuf* b;
    memcpy(&b, meta(), sizeof b);
    return b;
  }
  [[nodiscard]] Slice value() const {
    if (const StrBuf* b = buffer()) return b->slice();
    return {field().end(), embedded_size()};
  }
  [[nodiscard]] bool has_deadline() const { return (flags() & kDeadline) != 0; }
  [[nodiscard]] int64_t deadline() const {
    if (!has_deadline()) return kNoExpiry;
    int64_t ms;
    memcpy(&ms, bytes() + date_at(), sizeof ms);
    return ms;
  }
  // Memory of the field and its value.
  [[nodiscard]] size_t footprint() const {
    const StrBuf* b = buffer();
    return mem_usable(this) + (b == nullptr ? 0 : b->footprint());
  }
  void defrag_value(Relocator& relocator) {
    if (const StrBuf* b = buffer()) set_buffer(relocator.relocate_buffer(const_cast<StrBuf*>(b)));
  }

 private:
  static constexpr uint8_t kDeadline = 1, kBuffer = 2, kLongField = 4, kLongValue = 8;
  // The offset of the field name, indexed by flags.
  static constexpr std::array<uint8_t, 16> kHead = [] {
    std::array<uint8_t, 16> head{};
    for (uint8_t f = 0; f < 16; f++) {
      head[f] = static_cast<uint8_t>(1 + ((f & kLongField) ? 4 : 1) + ((f & kDeadline) ? 8 : 0) +
                                     ((f & kBuffer)      ? 8
                                      : (f & kLongValue) ? 2
                                                         : 1));
    }
    return head;
  }();

  // The flags and allocation size of a new field.
  struct Layout {
    uint8_t flags;
    size_t size;
  };
  static Layout layout(size_t field, size_t value, bool deadline);
  static HashField* shell(const Layout& l, Slice field, int64_t deadline);

  [[nodiscard]] const char* bytes() const { return reinterpret_cast<const char*>(this); }
  char* bytes() { return reinterpret_cast<char*>(this); }
  [[nodiscard]] uint8_t flags() const { return static_cast<uint8_t>(*bytes()); }
  [[nodiscard]] size_t date_at() const { return (flags() & kLongField) ? 5 : 2; }
  // The address of the value's length, or of the pointer to its StrBuf.
  [[nodiscard]] const char* meta() const { return bytes() + date_at() + ((flags() & kDeadline) ? 8 : 0); }
  char* meta() { return const_cast<char*>(std::as_const(*this).meta()); }
  [[nodiscard]] size_t embedded_size() const {
    const char* p = meta();
    if ((flags() & kLongValue) == 0) return static_cast<uint8_t>(*p);
    uint16_t n;
    memcpy(&n, p, sizeof n);
    return n;
  }
  void set_deadline(int64_t ms) { memcpy(bytes() + date_at(), &ms, sizeof ms); }
  void set_buffer(const StrBuf* b) { memcpy(meta(), &b, sizeof b); }
  void embed(Slice value);
};

}  // namespace kvasir
