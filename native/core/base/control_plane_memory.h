// Bytes that one server's control plane holds for clients in the JavaScript heap, such as cached scripts.
// mem_used() includes them, so they count against maxmemory.
#pragma once

#include <atomic>
#include <cstddef>
#include <utility>

namespace kvasir {

class ControlPlaneMemory {
 public:
  ControlPlaneMemory() = default;
  ~ControlPlaneMemory() { set(0); }
  ControlPlaneMemory(const ControlPlaneMemory&) = delete;
  ControlPlaneMemory& operator=(const ControlPlaneMemory&) = delete;

  void set(size_t bytes) { total_ += bytes - std::exchange(bytes_, bytes); }
  // Of all servers in the process.
  static size_t total() { return total_.load(std::memory_order_relaxed); }

 private:
  static inline std::atomic<size_t> total_ = 0;
  size_t bytes_ = 0;
};

}  // namespace kvasir
