// memcpy for lengths that are mostly short.
#pragma once

#include <cstddef>
#include <cstring>

#include "base/check.h"

namespace kvasir {

template <size_t kSize>
[[gnu::always_inline]] inline void copy_both_ends(char* to, const char* from, size_t n) {
  memcpy(to, from, kSize);
  memcpy(to + n - kSize, from + n - kSize, kSize);
}

// Copies up to 64 bytes without a call or a loop, as a front and a back piece that may overlap. Source and
// destination must not overlap.
[[gnu::always_inline]] inline void copy_short(char* to, const char* from, size_t n) {
  DCHECK(n == 0 || to + n <= from || from + n <= to);
  if (n > 64) {
    // Hides any upper bound of n, with which gcc would choose `rep movsq` over the faster library function.
    asm("" : "+r"(n));
    memcpy(to, from, n);
  } else if (n >= 32) {
    copy_both_ends<32>(to, from, n);
  } else if (n >= 16) {
    copy_both_ends<16>(to, from, n);
  } else if (n >= 8) {
    copy_both_ends<8>(to, from, n);
  } else if (n >= 4) {
    copy_both_ends<4>(to, from, n);
  } else if (n > 0) {
    const char middle = from[n / 2];
    const char last = from[n - 1];
    to[0] = from[0];
    to[n / 2] = middle;
    to[n - 1] = last;
  }
}

}  // namespace kvasir
