// Builds the `name:value` lines of INFO.
#pragma once

#include <algorithm>
#include <cmath>
#include <concepts>
#include <string>
#include <string_view>
#include <utility>

#include "base/math/numbers.h"
#include "base/strings/copy.h"

namespace kvasir {

// value / scale with all its decimals. The scale is a power of ten.
struct FixedPoint {
  uint64_t value, scale;
};

inline FixedPoint two_decimals(double value) {
  return {static_cast<uint64_t>(std::llround(value * 100)), 100};
}
inline FixedPoint as_seconds(uint64_t microseconds) { return {microseconds, 1000000}; }

// 123B, 1.50K, 2.00G
struct HumanBytes {
  double bytes;
};

class InfoText {
 public:
  // Not inlined, because there are hundreds of call sites and they run with cold caches.
  template <class... Parts>
  [[gnu::noinline]] void field(std::string_view name, Parts... value) {
    append(name, ":", value..., "\r\n");
  }

  template <class... Parts>
  void append(const Parts&... parts) {
    (put(parts), ...);
  }

  std::string take() {
    text_.resize(std::exchange(size_, 0));
    return std::move(text_);
  }

 private:
  static constexpr size_t kUsualSize = 1000;

  // Returns room for `n` more bytes. Used instead of std::string::append(), which would cost a library call
  // for each part of a line.
  char* reserve(size_t n) {
    if (text_.size() - size_ < n) [[unlikely]]
      text_.resize(std::max(kUsualSize, 2 * (size_ + n)));
    return text_.data() + size_;
  }

  void put(char c) {
    *reserve(1) = c;
    size_++;
  }

  void put(std::string_view text) {
    copy_short(reserve(text.size()), text.data(), text.size());
    size_ += text.size();
  }

  void put(std::integral auto value) {
    size_ += format_i64(reserve(kInt64Chars), static_cast<int64_t>(value));
  }

  void put(FixedPoint number) {
    append(number.value / number.scale, ".");
    for (uint64_t unit = number.scale / 10; unit > 0; unit /= 10)
      put(static_cast<char>('0' + number.value / unit % 10));
  }

  void put(HumanBytes size) {
    if (size.bytes < 1024) return append(static_cast<int>(size.bytes), "B");
    const char* unit = "KMGTP";
    while ((size.bytes /= 1024) >= 1024 && unit[1] != '\0') unit++;
    put(two_decimals(size.bytes));
    put(*unit);
  }

  std::string text_;
  size_t size_ = 0;  // the bytes of text_ that are in use
};

}  // namespace kvasir
