// Time: ticks for measuring durations of commands (a few nanoseconds a reading), the monotonic clock for
// deadlines, the wall clock for expiry.
//
// Ticks come from the CPU's counter where it runs at a constant rate through all power states (x86:
// "invariant TSC" in CPUID, and the kernel's clock source is the TSC; aarch64: the generic timer), else from
// the monotonic clock. Their rate is measured against the monotonic clock when first converted, to about 20
// ppm: good for durations, not for keeping time, which is why mono_us does not use them.
#pragma once

#include <time.h>

#include <atomic>
#include <cstdint>

namespace kvasir {

namespace clock_detail {

extern const bool has_counter;
// Nanoseconds per tick, in 32.32 fixed point; 0: not measured yet.
extern std::atomic<uint64_t> rate;
uint64_t measure_rate();

inline uint64_t read_ns(clockid_t id) {
  timespec t;
  clock_gettime(id, &t);
  return static_cast<uint64_t>(t.tv_sec) * 1000000000u + static_cast<uint64_t>(t.tv_nsec);
}

[[gnu::always_inline]] inline uint64_t counter() {
#if defined(__x86_64__)
  // __rdtsc() needs <x86intrin.h>, which would slow the compilation of nearly every file.
  return __builtin_ia32_rdtsc();
#elif defined(__aarch64__)
  uint64_t v;
  asm volatile("mrs %0, cntvct_el0" : "=r"(v));
  return v;
#else
  return 0;
#endif
}

}  // namespace clock_detail

// Not to be called by initialisers of static objects.
[[gnu::always_inline]] inline uint64_t ticks() {
  if (clock_detail::has_counter) [[likely]]
    return clock_detail::counter();
  return clock_detail::read_ns(CLOCK_MONOTONIC);
}
// Converts a tick interval. The first call in the process may take 2 ms.
[[gnu::always_inline]] inline uint64_t ticks_to_ns(uint64_t n) {
  uint64_t rate = clock_detail::rate.load(std::memory_order_relaxed);
  if (rate == 0) [[unlikely]]
    rate = clock_detail::measure_rate();
  return static_cast<uint64_t>((static_cast<unsigned __int128>(n) * rate) >> 32);
}
inline uint64_t ticks_to_us(uint64_t n) { return ticks_to_ns(n) / 1000; }

// Microseconds since some fixed point, never going back.
inline uint64_t mono_us() { return clock_detail::read_ns(CLOCK_MONOTONIC) / 1000; }
inline int64_t mono_ms() { return static_cast<int64_t>(mono_us() / 1000); }
// The seconds that have passed since `mono_s`, a time on the monotonic clock.
inline int64_t seconds_since(int64_t mono_s) { return mono_ms() / 1000 - mono_s; }

// The CPU time of the calling thread. Unlike the other clocks, it takes a system call.
inline uint64_t thread_cpu_us() { return clock_detail::read_ns(CLOCK_THREAD_CPUTIME_ID) / 1000; }

// Since 1970. For key expiry and timestamps only: this clock can be set, so it cannot measure an interval.
inline int64_t wall_us() { return static_cast<int64_t>(clock_detail::read_ns(CLOCK_REALTIME) / 1000); }
inline int64_t wall_ms() { return static_cast<int64_t>(clock_detail::read_ns(CLOCK_REALTIME) / 1000000); }

}  // namespace kvasir
