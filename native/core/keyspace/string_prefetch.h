// Prefetches byte ranges that are about to be copied.
#pragma once

#include <algorithm>
#include <cstdint>

#include "base/prefetch.h"
#include "keyspace/entry.h"

namespace kvasir {

inline constexpr size_t kCacheLineBytes = 64;

inline void prefetch_range(const void* begin, size_t size) {
  // Beyond this, the CPU's own prefetcher keeps up.
  constexpr size_t kMaxBytes = 1024;
  const auto at = reinterpret_cast<uintptr_t>(begin);
  const uintptr_t end = at + std::min(size, kMaxBytes);
  for (uintptr_t line = at & ~(kCacheLineBytes - 1); line < end; line += kCacheLineBytes) {
    prefetch(reinterpret_cast<const void*>(line));
  }
}

// Prefetches the value of a string entry whose header is in cache. Does nothing for other types. The size of
// a buffer is not known without reading it, so `buffer_bytes` of it are prefetched.
inline void prefetch_string(const Entry& entry, size_t buffer_bytes = 2 * kCacheLineBytes) {
  if (entry.embedded()) {
    const Slice value = entry.embedded_value();
    prefetch_range(value.data, value.size);
  } else if (entry.has_resident_buffer()) {
    prefetch_range(entry.buffer(), buffer_bytes);
  } else if (entry.is_compressed()) {
    prefetch_range(entry.compressed(), buffer_bytes);
  }
}

}  // namespace kvasir
