#include "search/query/value.h"

#include <charconv>
#include <cmath>
#include <cstdio>

#include "base/threads/time_slice.h"

namespace kvasir::search {

bool Value::to_number(double* out) const {
  if (is_number()) *out = number_;
  return is_number() || (is_text() && parse_double(bytes(), out));
}

Value Value::parse_number(Slice text) {
  double x = 0;
  if (!parse_double(text, &x)) return {};
  Value value = stored(x);
  if (std::abs(x) < kLeastRounded) return value;
  const auto keep_digits = [&](auto exact) {
    const auto [end, error] = std::from_chars(text.data, text.end(), exact);
    if (error == std::errc() && end == text.end())
      value.size_ = static_cast<uint32_t>(exact - static_cast<__int128>(x));
  };
  x < 0 ? keep_digits(int64_t{}) : keep_digits(uint64_t{});
  return value;
}

// `out` has kDoubleChars.
size_t Value::format(char* out) const {
  const bool is_64_bits = number_ >= -0x1p63 && (number_ < 0x1p64 || remainder() < 0);
  if (all_digits_ && std::abs(number_) >= kLeastRounded && is_64_bits) {
    const __int128 exact = static_cast<__int128>(number_) + remainder();
    if (exact < 0) return format_i64(out, static_cast<int64_t>(exact));
    return static_cast<size_t>(std::to_chars(out, out + kDoubleChars, static_cast<uint64_t>(exact)).ptr -
                               out);
  }
  const bool whole = std::abs(number_) < 0x1p63 && number_ == std::trunc(number_);
  if (whole) return format_i64(out, static_cast<int64_t>(number_));
  if (std::isnan(number_)) return static_cast<size_t>(std::copy_n("nan", 3, out) - out);
  if (all_digits_ || std::isinf(number_)) return format_double(out, number_);
  const auto size = static_cast<size_t>(snprintf(out, kDoubleChars, "%.12g", number_));
  // The process may have a locale with a decimal comma.
  std::replace(out, out + size, ',', '.');
  return size;
}

Slice Value::to_text(Arena& arena) const {
  char digits[kDoubleChars];
  return is_text() ? bytes() : arena.copy({digits, format(digits)});
}

bool Value::is_true() const { return is_number() ? number_ != 0 : exists() && size_ > 0; }

Value Value::copy_to(Arena& arena) const {
  if (!is_list()) return is_text() ? text(arena.copy(bytes())) : *this;
  auto* const copies = static_cast<Value*>(arena.take(size_ * sizeof(Value)));
  YieldPoints points;
  for (size_t i = 0; i < size_; i++, points.pass()) new (copies + i) Value(items()[i].copy_to(arena));
  return list({copies, size_});
}

size_t Value::weight() const {
  if (!is_list()) return is_text() ? size_ : 0;
  size_t sum = 0;
  for (const Value& item : items()) sum += sizeof(Value) + item.weight();
  return sum;
}

void Value::append_identity(std::string* out) const {
  out->push_back(static_cast<char>(exists() ? kind_ : Kind::kNull));
  if (is_number()) {
    // Adding 0 turns -0 into 0.
    const double canonical = std::isnan(number_) ? NAN : number_ + 0.0;
    out->append(reinterpret_cast<const char*>(&canonical), sizeof canonical);
  }
  if (exists()) out->append(reinterpret_cast<const char*>(&size_), sizeof size_);
  if (is_text()) out->append(bytes().view());
  if (!is_list()) return;
  for (const Value& item : items()) item.append_identity(out);
}

void Value::write(Reply& reply) const {
  char digits[kDoubleChars];
  if (!exists()) return reply.null();
  if (!is_list()) return reply.bulk(is_text() ? bytes() : Slice(digits, format(digits)));
  reply.array(size_);
  for (const Value& item : items()) item.write(reply);
}

int compare_for_sort(const Value& a, const Value& b, bool descending) {
  if (!a.exists() || !b.exists()) return static_cast<int>(b.exists()) - static_cast<int>(a.exists());
  if (descending) return compare_for_sort(b, a, false);
  if (a.kind() != b.kind()) return a.kind() < b.kind() ? -1 : 1;
  if (a.is_text()) return compare(a.bytes(), b.bytes());
  if (a.is_number()) {
    const double x = a.number(), y = b.number();
    if (x == y) return a.remainder() - b.remainder();
    return x < y ? -1 : x > y ? 1 : static_cast<int>(std::isnan(x)) - static_cast<int>(std::isnan(y));
  }
  const size_t shared = std::min(a.items().size(), b.items().size());
  for (size_t i = 0; i < shared; i++) {
    if (const int order = compare_for_sort(a.items()[i], b.items()[i], false); order != 0) return order;
  }
  return static_cast<int>(a.items().size() > shared) - static_cast<int>(b.items().size() > shared);
}

}  // namespace kvasir::search
