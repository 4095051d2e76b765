// Makes the memory of a standard container count in used_memory.
#pragma once

#include <cstddef>

#include "base/memory/alloc.h"

namespace kvasir {

template <class T>
struct CountedAllocator {
  using value_type = T;
  CountedAllocator() = default;
  template <class U>
  CountedAllocator(const CountedAllocator<U>& /*other*/) {}  // NOLINT(google-explicit-constructor)
  T* allocate(size_t n) { return static_cast<T*>(mem_alloc(n * sizeof(T))); }
  void deallocate(T* p, size_t /*n*/) { mem_free(p); }
  bool operator==(const CountedAllocator&) const = default;
};

}  // namespace kvasir
