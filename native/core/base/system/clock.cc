#include "base/system/clock.h"

#if defined(__x86_64__)
#include <cpuid.h>
#include <fcntl.h>
#include <unistd.h>

#include <string_view>
#endif

namespace kvasir {
namespace clock_detail {

namespace {

#if defined(__x86_64__)
// CPUID does not say whether the counters of all cores agree, or survive the migration of a virtual machine.
// The kernel checks that before it keeps time with them.
bool kernel_uses_tsc() {
  const int fd =
      open("/sys/devices/system/clocksource/clocksource0/current_clocksource", O_RDONLY | O_CLOEXEC);
  if (fd < 0) return false;
  char name[8];
  const ssize_t size = read(fd, name, sizeof name);
  close(fd);
  return size > 0 && std::string_view(name, size) == "tsc\n";
}
#endif

bool counter_is_steady() {
#if defined(__x86_64__)
  unsigned a = 0;
  unsigned b = 0;
  unsigned c = 0;
  unsigned d = 0;
  constexpr unsigned kPowerManagement = 0x80000007u;
  if (__get_cpuid(kPowerManagement, &a, &b, &c, &d) == 0) return false;
  return (d & (1u << 8)) != 0 && kernel_uses_tsc();
#elif defined(__aarch64__)
  return true;
#else
  return false;
#endif
}

#if !defined(__aarch64__)  // aarch64 reports the counter's frequency
struct Sample {
  uint64_t count;
  uint64_t ns;
};

// Reads both clocks at nearly the same instant: of several attempts, it keeps the one that took the least
// time.
Sample sample() {
  Sample best{0, 0};
  uint64_t narrowest = ~uint64_t{0};
  for (int i = 0; i < 8; i++) {
    const uint64_t before = counter();
    const uint64_t ns = read_ns(CLOCK_MONOTONIC);
    const uint64_t after = counter();
    if (after - before < narrowest) {
      narrowest = after - before;
      best = {before + (after - before) / 2, ns};
    }
  }
  return best;
}

const Sample start = sample();
#endif

uint64_t rate_of_counter() {
  if (!has_counter) return uint64_t{1} << 32;
#if defined(__aarch64__)
  uint64_t hertz;
  asm("mrs %0, cntfrq_el0" : "=r"(hertz));
  return static_cast<uint64_t>((static_cast<unsigned __int128>(1000000000u) << 32) / hertz);
#else
  constexpr uint64_t kMinCalibrationNs = 2000000;
  Sample now = sample();
  while (now.ns - start.ns < kMinCalibrationNs) now = sample();
  return static_cast<uint64_t>((static_cast<unsigned __int128>(now.ns - start.ns) << 32) /
                               (now.count - start.count));
#endif
}

}  // namespace

const bool has_counter = counter_is_steady();
std::atomic<uint64_t> rate{0};

// Concurrent callers each measure the rate; that is harmless.
uint64_t measure_rate() {
  const uint64_t measured = rate_of_counter();
  rate.store(measured, std::memory_order_relaxed);
  return measured;
}

}  // namespace clock_detail
}  // namespace kvasir
