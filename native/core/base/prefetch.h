// Prefetches the cache line at p.
//
// Avoids __builtin_prefetch: GCC may treat a function that only prefetches as pure, and silently drop calls
// to it that were not inlined. An asm statement is kept.
#pragma once

namespace kvasir {

inline void prefetch(const void* p) {
#if defined(__x86_64__)
  asm volatile("prefetcht0 %0" : : "m"(*static_cast<const char*>(p)));
#elif defined(__aarch64__)
  asm volatile("prfm pldl1keep, [%0]" : : "r"(p));
#else
  __builtin_prefetch(p);
#endif
}

// Also takes the line away from other cores. x86-64 processors without the instruction ignore it.
inline void prefetch_for_write(const void* p) {
#if defined(__x86_64__)
  asm volatile("prefetchw %0" : : "m"(*static_cast<const char*>(p)));
#elif defined(__aarch64__)
  asm volatile("prfm pstl1keep, [%0]" : : "r"(p));
#else
  __builtin_prefetch(p, 1);
#endif
}

// Prefetches a small object. Slabs do not align it to cache lines, so even a short one may lie in two.
[[gnu::always_inline]] inline void prefetch_small(const void* p) {
  constexpr int kTypicalBytes = 32;
  prefetch(p);
  prefetch(static_cast<const char*>(p) + kTypicalBytes - 1);
}

}  // namespace kvasir
