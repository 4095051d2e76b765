// Measures how far the process can still grow before the kernel would kill it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

namespace kvasir {

class SpareMemory {
 public:
  // The memory that neither this process nor another one holds, less a margin. `limit` is that of the machine
  // or cgroup. The kernel is asked only now and then. In between, the growth of `allocated`, the bytes that
  // the caller knows of, stands for that of the process.
  size_t bytes(size_t limit, size_t allocated);

  // The file memory.stat of the cgroup that sets the limit; empty if the machine does.
  std::string cgroup_stat_path;

 private:
  // Keeps the previous reading if no file descriptor is free.
  void measure(size_t limit, size_t allocated);

  size_t spare_ = SIZE_MAX, allocated_ = 0;  // at the last reading
  uint64_t valid_until_us_ = 0;
};

}  // namespace kvasir
