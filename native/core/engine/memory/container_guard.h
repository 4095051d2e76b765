// Under a cgroup's memory limit and without maxmemory, tells when clients' writes must stop growing the data.
// Otherwise the kernel would kill the server, and its files would be too large to load.
#pragma once

#include <cstddef>
#include <cstdint>

namespace kvasir {

class Core;

class ContainerGuard {
 public:
  explicit ContainerGuard(Core* core) : core_(*core) {}

  // Whether only the reserve for a save is left.
  [[nodiscard]] bool is_full();

 private:
  void measure(size_t used);

  Core& core_;
  size_t max_used_ = 0;  // the used_memory() up to which the last measurement found room
  uint64_t valid_until_us_ = 0;
  size_t used_when_full_ = 0;  // 0: the last measurement found room beside the reserve
};

}  // namespace kvasir
