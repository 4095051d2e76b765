// memcpy for lengths that are mostly short.
#pragma once

#include <cstddef>
#include <cstring>
#include <type_traits>

#include "base/check.h"

namespace kvasir {

// Copies up to 64 bytes without a call or a loop, as a front and a back piece that may overlap. Source and
// destination must not overlap.
[[gnu::always_inline]] inline void copy_short(char* to, const char* from, size_t n) {
  DCHECK(n == 0 || to + n <= from || from + n <= to);
  const auto two_of = [&](auto piece) {
    constexpr size_t kSize = decltype(piece)::value;
    memcpy(to, from, kSize);
    memcpy(to + n - kSize, from + n - kSize, kSize);
  };
  if (n > 64) {
    memcpy(to, from, n);
  } else if (n >= 32) {
    two_of(std::integral_constant<size_t, 32>{});
  } else if (n >= 16) {
    two_of(std::integral_constant<size_t, 16>{});
  } else if (n >= 8) {
    two_of(std::integral_constant<size_t, 8>{});
  } else if (n >= 4) {
    two_of(std::integral_constant<size_t, 4>{});
  } else if (n > 0) {
    const char middle = from[n / 2];
    const char last = from[n - 1];
    to[0] = from[0];
    to[n / 2] = middle;
    to[n - 1] = last;
  }
}

}  // namespace kvasir
