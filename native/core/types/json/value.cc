#include "types/json/value.h"

#include <algorithm>
#include <charconv>
#include <cmath>

#include "base/math/numbers.h"
#include "types/json/big.h"

namespace kvasir::json {

namespace {

// Returns infinity for a number that overflows a double, and zero for one that underflows. The power of ten
// of its first digit tells which case applies.
double saturate(std::string_view text) {
  const std::string_view digits = text.substr(0, text.find_first_of("eE"));
  int64_t exponent = 0;
  for (const char c : text.substr(digits.size())) {
    if (c >= '0' && c <= '9') exponent = std::min(exponent * 10 + (c - '0'), int64_t{1} << 40);
  }
  if (text.find('-', digits.size()) != std::string_view::npos) exponent = -exponent;
  const size_t first = digits.find_first_of("123456789");
  const size_t point = std::min(digits.find('.'), digits.size());
  const bool tiny = first == std::string_view::npos || static_cast<int64_t>(point - first) + exponent < 0;
  return std::copysign(tiny ? 0.0 : HUGE_VAL, text[0] == '-' ? -1.0 : 1.0);
}

bool same_value(Value a, Value b, bool same_kinds) {
  if (a.kind() != b.kind() && (same_kinds || !a.is_numeric() || !b.is_numeric())) return false;
  if (a.is_numeric()) return std::is_eq(compare_numbers(a, b));
  if (a.kind() == Kind::kString) return a.text() == b.text();
  if (!a.is_container()) return a.tag() == b.tag();
  if (a.count() != b.count()) return false;
  for (Children x(a), y(b); x.next() && y.next();) {
    const Value other =
        a.is_array() || x.name.text() == y.name.text() ? y.value : b.find(x.name.text()).value;
    if (!other || !same_value(x.value, other, same_kinds)) return false;
  }
  return true;
}

}  // namespace

bool read_large_unsigned(Value v, uint64_t* n) {
  if (v.kind() != Kind::kNumber) return false;
  const auto [end, error] = std::from_chars(v.text().begin(), v.text().end(), *n);
  return error == std::errc() && end == v.text().end();
}

int64_t Value::integer() const {
  if (tag() < kTagInteger) return tag() - kTagSmallInteger;
  const int bytes = tag() - kTagInteger + 1;
  auto bits = static_cast<uint64_t>(int64_t{static_cast<int8_t>(p_[bytes])});
  for (int i = bytes - 1; i > 0; i--) bits = bits << 8 | p_[i];
  return static_cast<int64_t>(bits);
}

double Value::real() const {
  if (kind() == Kind::kInteger) return static_cast<double>(integer());
  return to_double(text());
}

double to_double(Slice number) {
  double v = 0;
  return parse_double(number, &v) ? v : saturate(number.view());
}

size_t Value::count() const {
  if (!is_big()) return p_[2];
  return is_object() ? big_object().size() : big_array().size();
}

Value Value::child(Step step) const {
  if (tag() == kTagBigArray) return big_array().at(step).value();
  if (tag() == kTagBigObject) return big_object().at(step).cell.value();
  DCHECK(step < count());
  Value v(p_ + kContainerHeader);
  for (size_t skip = is_object() ? 2 * step + 1 : step; skip > 0; skip--) v = v.after();
  return v;
}

Child Value::entry(Step step) const {
  if (tag() == kTagBigObject) return big_object().at(step).as_child();
  if (is_array()) return {child(step), {}, step};
  const Value name = step == 0 ? Value(p_ + kContainerHeader) : child(step - 1).after();
  return {name.after(), name, step};
}

Child Value::find(Slice name) const {
  if (is_big()) {
    const Member* member = big_object().find(name);
    return member == nullptr ? Child{} : member->as_child();
  }
  Value candidate(p_ + kContainerHeader);
  for (Step i = 0, n = count(); i < n; i++) {
    const Value value = candidate.after();
    if (candidate.text() == name) return {value, candidate, i};
    candidate = value.after();
  }
  return {};
}

Children::Children(Value container, size_t from)
    : container_(container), object_(container.is_object()), index_(from), count_(container.count()) {
  if (!container.is_big()) {
    packed_ =
        from > 0 && from < count_ ? container.child(from).address() : container.address() + kContainerHeader;
  } else if (object_) {
    member_ = container.big_object().first();
  }
}

bool Children::next_big() {
  if (object_) {
    static_cast<Child&>(*this) = member_->as_child();
    member_ = member_->next;
  } else {
    if (cell_ == cells_end_) {
      const std::span<const Cell> run = container_.big_array().run(index_);
      cell_ = run.data();
      cells_end_ = cell_ + run.size();
    }
    value = cell_++->value();
    step = index_;
  }
  index_++;
  return true;
}

size_t escaped_size(Slice bytes) {
  size_t size = bytes.size;
  for (const char c : bytes) {
    if (c == '"' || c == '\\' || c == '\b' || c == '\f' || c == '\n' || c == '\r' || c == '\t') {
      size += 1;
    } else if (static_cast<uint8_t>(c) < 0x20) {
      size += 5;
    }
  }
  return size;
}

size_t text_size(Value v) {
  switch (v.kind()) {
    case Kind::kNull:
      return 4;
    case Kind::kBoolean:
      return v.boolean() ? 4 : 5;
    case Kind::kInteger: {
      const int64_t n = v.integer();
      return n < 0 ? 1 + decimal_digits(-static_cast<uint64_t>(n)) : decimal_digits(static_cast<uint64_t>(n));
    }
    case Kind::kNumber:
      return v.text().size;
    case Kind::kString:
      return 2 + (v.tag() == kTagEscapedString ? escaped_size(v.text()) : v.text().size);
    case Kind::kArray:
    case Kind::kObject:
      break;
  }
  if (v.is_big()) return v.is_object() ? v.big_object().text_size() : v.big_array().text_size();
  size_t size = v.count() == 0 ? 2 : 1;
  for (Children c(v); c.next();) size += child_text_size(c.name, c.value);
  return size;
}

size_t rough_size(Value v) { return v.is_big() ? text_size(v) : v.packed_size(); }

size_t nesting(Value v) {
  if (!v.is_container()) return 0;
  size_t deepest = 0;
  for (Children c(v); c.next();) deepest = std::max(deepest, nesting(c.value));
  return deepest + 1;
}

std::partial_ordering compare_numbers(Value a, Value b) {
  if (a.kind() == Kind::kInteger && b.kind() == Kind::kInteger) return a.integer() <=> b.integer();
  uint64_t x = 0, y = 0;
  const bool a_large = read_large_unsigned(a, &x), b_large = read_large_unsigned(b, &y);
  if ((a_large || a.kind() == Kind::kInteger) && (b_large || b.kind() == Kind::kInteger))
    return (a_large ? x : 0) <=> (b_large ? y : 0);
  return a.real() <=> b.real();
}

bool equal(Value a, Value b) { return same_value(a, b, false); }

bool identical(Value a, Value b) { return same_value(a, b, true); }

}  // namespace kvasir::json
