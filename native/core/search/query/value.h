// A value in a row of results. It does not own its text or its items, which are in an Arena.
#pragma once

#include <cstdint>
#include <span>
#include <string>

#include "resp/reply.h"
#include "search/memory.h"

namespace kvasir::search {

class Value {
 public:
  enum class Kind : uint8_t {
    kMissing,  // left out of a reply
    kNull,
    kNumber,
    kText,
    kList,
  };

  Value() = default;
  static Value null() { return Value(Kind::kNull); }
  // A number that is printed with 12 significant digits.
  static Value computed(double x) {
    Value v(Kind::kNumber);
    v.number_ = x;
    return v;
  }
  // A number that is printed with all its digits.
  static Value stored(double x) {
    Value v = computed(x);
    v.all_digits_ = true;
    return v;
  }
  // Like stored(), but an integer of up to 64 bits keeps the digits that a double lacks. They count for
  // output,
  // order and equality, but not in arithmetic. Missing unless the text reads as a number.
  static Value parse_number(Slice text);
  // From here on, a double does not have every integer.
  static constexpr double kLeastRounded = 0x1p53;
  static Value boolean(bool b) { return computed(b ? 1 : 0); }
  static Value text(Slice bytes) { return {Kind::kText, bytes.data, bytes.size}; }
  static Value list(std::span<const Value> items) { return {Kind::kList, items.data(), items.size()}; }

  [[nodiscard]] Kind kind() const { return kind_; }
  [[nodiscard]] bool exists() const { return kind_ > Kind::kNull; }
  [[nodiscard]] bool is_number() const { return kind_ == Kind::kNumber; }
  [[nodiscard]] bool is_text() const { return kind_ == Kind::kText; }
  [[nodiscard]] bool is_list() const { return kind_ == Kind::kList; }

  // Each has its kind as a precondition.
  [[nodiscard]] double number() const { return number_; }
  [[nodiscard]] bool has_all_digits() const { return all_digits_; }
  // What must be added to number() to get the exact integer.
  [[nodiscard]] int32_t remainder() const { return static_cast<int32_t>(size_); }
  [[nodiscard]] Slice bytes() const { return {static_cast<const char*>(data_), size_}; }
  [[nodiscard]] std::span<const Value> items() const { return {static_cast<const Value*>(data_), size_}; }

  // A number, or text that reads as one.
  bool to_number(double* out) const;
  // Text, or the digits of a number. Precondition: it is one of these.
  [[nodiscard]] Slice to_text(Arena& arena) const;
  [[nodiscard]] bool is_true() const;

  // May yield.
  [[nodiscard]] Value copy_to(Arena& arena) const;
  // The bytes of its text and items.
  [[nodiscard]] size_t weight() const;
  // Appends bytes that are equal exactly for equal values of one kind.
  void append_identity(std::string* out) const;
  // Missing is written as null.
  void write(Reply& reply) const;

 private:
  explicit Value(Kind kind) : kind_(kind) {}
  Value(Kind kind, const void* data, size_t size)
      : kind_(kind), size_(static_cast<uint32_t>(size)), data_(data) {}
  size_t format(char* out) const;

  Kind kind_ = Kind::kMissing;
  bool all_digits_ = false;
  uint32_t size_ = 0;  // of a number: its remainder
  union {
    double number_ = 0;
    const void* data_;
  };
};

// A total order for sorting: numbers, NaN, texts, lists. Values that do not exist come last in both
// directions.
int compare_for_sort(const Value& a, const Value& b, bool descending);

}  // namespace kvasir::search
