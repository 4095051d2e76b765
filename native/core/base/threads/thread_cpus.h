// CPU affinity.
#pragma once

#include <sched.h>

#include <span>

namespace kvasir {

// Restricts the calling thread to these CPUs, ignoring numbers outside cpu_set_t. Returns 0, or -1 with errno
// set.
inline int run_thread_on(std::span<const int> cpus) {
  cpu_set_t set;
  CPU_ZERO(&set);
  for (const int cpu : cpus) {
    if (cpu >= 0 && cpu < CPU_SETSIZE) CPU_SET(cpu, &set);
  }
  return sched_setaffinity(0, sizeof set, &set);
}

}  // namespace kvasir
