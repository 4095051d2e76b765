// A read-only view of one JSON value (docs/internals/json.md).
//
// A value is packed or big. A packed value is a run of bytes without pointers, which includes its children:
//
//   00-7f  string of that length that needs no escapes     c8-ca  null, false, true
//   80-9f  number as written, of 1 to 32 bytes             cb, cc string without, with escapes: u32 length
//   a0-bf  integer from 0 to 31                            cd     number as written: u32 length
//   c0-c7  integer of 1 to 8 bytes                         e0-ff  array, object: 12-bit size, 8-bit count
//
// An object's children alternate between names and values. A container that exceeds kMaxPackedBytes or
// kMaxPackedCount is big (d0, d1: big.h), and so are all containers around it.
#pragma once

#include <compare>
#include <cstdint>
#include <cstring>

#include "base/strings/slice.h"

namespace kvasir::json {

inline constexpr size_t kMaxPackedBytes = 2048;
inline constexpr size_t kMaxPackedCount = 128;
inline constexpr size_t kContainerHeader = 3;
inline constexpr size_t kLongHeader = 5;
// No setting raises these limits. The depth bounds every recursion over a value.
inline constexpr size_t kMaxDepth = 1000;
inline constexpr size_t kMaxTextBytes = size_t{2} << 30;

enum Tag : uint8_t {
  kTagShortNumber = 0x80,
  kTagSmallInteger = 0xa0,
  kTagInteger = 0xc0,
  kTagNull = 0xc8,
  kTagFalse,
  kTagTrue,
  kTagLongString,
  kTagEscapedString,
  kTagLongNumber,
  kTagBigArray = 0xd0,
  kTagBigObject,
  kTagPending,  // only inside a Builder
  kTagArray = 0xe0,
  kTagObject = 0xf0,
};

// kInteger fits an int64_t. Every other number is a kNumber, which keeps its text.
enum class Kind : uint8_t { kNull, kBoolean, kInteger, kNumber, kString, kArray, kObject };

// Names a child of a container: its position or, in a big object, the address of its Member.
using Step = uintptr_t;

class BigArray;
class BigObject;
class Cell;
struct Child;
struct Member;

class Value {
 public:
  Value() = default;
  explicit Value(const void* bytes) : p_(static_cast<const uint8_t*>(bytes)) {}
  explicit operator bool() const { return p_ != nullptr; }

  // The address also identifies the value within its document.
  [[nodiscard]] const uint8_t* address() const { return p_; }
  [[nodiscard]] uint8_t tag() const { return *p_; }
  [[nodiscard]] Kind kind() const {
    const uint8_t t = tag();
    if (t < kTagShortNumber || t == kTagLongString || t == kTagEscapedString) return Kind::kString;
    if (t < kTagSmallInteger || t == kTagLongNumber) return Kind::kNumber;
    if (t < kTagNull) return Kind::kInteger;
    if (t <= kTagTrue) return t == kTagNull ? Kind::kNull : Kind::kBoolean;
    return is_object() ? Kind::kObject : Kind::kArray;
  }
  [[nodiscard]] bool is_container() const { return tag() >= kTagBigArray; }
  [[nodiscard]] bool is_object() const { return tag() >= kTagObject || tag() == kTagBigObject; }
  [[nodiscard]] bool is_array() const { return is_container() && !is_object(); }
  [[nodiscard]] bool is_big() const { return tag() == kTagBigArray || tag() == kTagBigObject; }
  [[nodiscard]] bool is_numeric() const { return kind() == Kind::kInteger || kind() == Kind::kNumber; }

  // Precondition: !is_big().
  [[nodiscard]] size_t packed_size() const {
    const uint8_t t = tag();
    if (t < kTagShortNumber) return size_t{1} + t;
    if (t < kTagSmallInteger) return size_t{2} + (t - kTagShortNumber);
    if (t < kTagInteger) return 1;
    if (t < kTagNull) return size_t{2} + (t - kTagInteger);
    if (t >= kTagArray) return size_t{t & 15U} << 8 | p_[1];
    return t >= kTagLongString && t <= kTagLongNumber ? kLongHeader + long_size() : 1;
  }
  // The packed value that follows this one.
  [[nodiscard]] Value after() const { return Value(p_ + packed_size()); }

  [[nodiscard]] bool boolean() const { return tag() == kTagTrue; }
  [[nodiscard]] int64_t integer() const;
  // The bytes of a kString, or the text of a kNumber.
  [[nodiscard]] Slice text() const {
    const auto* bytes = reinterpret_cast<const char*>(p_);
    if (tag() < kTagShortNumber) return {bytes + 1, tag()};
    if (tag() < kTagSmallInteger) return {bytes + 1, size_t{1} + (tag() - kTagShortNumber)};
    return {bytes + kLongHeader, long_size()};
  }
  // The value of a kInteger or a kNumber. Infinite if it exceeds the range of a double.
  [[nodiscard]] double real() const;

  // The methods below are for containers.
  [[nodiscard]] size_t count() const;
  [[nodiscard]] Value child(Step step) const;
  // The child with its name.
  [[nodiscard]] Child entry(Step step) const;
  // The result has no value if the object has no such member.
  [[nodiscard]] Child find(Slice name) const;
  [[nodiscard]] const BigArray& big_array() const { return *reinterpret_cast<const BigArray*>(p_); }
  [[nodiscard]] const BigObject& big_object() const { return *reinterpret_cast<const BigObject*>(p_); }

 private:
  [[nodiscard]] size_t long_size() const {
    uint32_t n;
    memcpy(&n, p_ + 1, sizeof n);
    return n;
  }

  const uint8_t* p_ = nullptr;
};

inline void write_container_header(uint8_t* at, bool object, size_t bytes, size_t count) {
  DCHECK(bytes <= kMaxPackedBytes && count <= kMaxPackedCount);
  at[0] = static_cast<uint8_t>((object ? kTagObject : kTagArray) | bytes >> 8);
  at[1] = static_cast<uint8_t>(bytes);
  at[2] = static_cast<uint8_t>(count);
}

struct Child {
  Value value;
  Value name;  // only in an object
  Step step = 0;
};

// Iterates over a container in order: for (Children c(container); c.next();) use(c.value).
class Children : public Child {
 public:
  // Only an array may start at another position than 0.
  explicit Children(Value container, size_t from = 0);

  bool next() {
    if (index_ >= count_) return false;
    if (packed_ == nullptr) return next_big();
    value = Value(packed_);
    if (object_) {
      name = value;
      value = name.after();
    }
    packed_ = value.after().address();
    step = index_++;
    return true;
  }

 private:
  bool next_big();

  Value container_;
  bool object_;
  size_t index_, count_;
  const uint8_t* packed_ = nullptr;
  const Member* member_ = nullptr;
  const Cell *cell_ = nullptr, *cells_end_ = nullptr;
};

// The value of a valid JSON number. Infinite if it exceeds the range of a double.
double to_double(Slice number);
// The length of the compact text. O(1) for a big value.
size_t text_size(Value v);
// The length of a string's text without its quotes.
size_t escaped_size(Slice bytes);
// An O(1) estimate of text_size(): at least a sixth of the true size, and at most three times the true size.
size_t rough_size(Value v);
// The number of containers around the deepest value, counting an empty one too.
size_t nesting(Value v);
// Exact for 64-bit integers. Precondition: both are numeric.
std::partial_ordering compare_numbers(Value a, Value b);
// Numbers are compared by value, and members in any order.
bool equal(Value a, Value b);
// Like equal(), but an integer differs from every other kind of number, as 1 from 1.0.
bool identical(Value a, Value b);
// Whether the value is written as an integer from 2^63 to 2^64 - 1.
bool read_large_unsigned(Value v, uint64_t* n);

}  // namespace kvasir::json
