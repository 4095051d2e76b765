// Allocation of bucket arrays, and the resize policy and statistics shared by a server's dicts.
//
// Arrays of 1 MiB and more are mapped (zeroed lazily by the kernel, backed by huge pages once they are
// filled, returned to the OS piece by piece while a rehash empties them); smaller ones come from the data
// plane's allocator.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "dict/bucket.h"

namespace kvasir::dict {

inline constexpr size_t kMapThreshold = size_t{1} << 20;
// The unit in which a mapped array is returned to the OS: one huge page.
inline constexpr size_t kDiscardBytes = size_t{2} << 20;

// For an array of 2^exp buckets: the mask of an index, and the first hash bit that slot words store (dict.h).
// A lookup takes fewer instructions than computing them.
struct Sizes {
  uint64_t mask[64];
  uint8_t extra_base[64];
};
inline constexpr Sizes kSizes = [] {
  Sizes sizes{};
  for (unsigned exp = 0; exp < 64; exp++) {
    sizes.mask[exp] = (uint64_t{1} << exp) - 1;
    sizes.extra_base[exp] = exp < 8 ? 0 : exp < 24 ? 8 : 24;
  }
  return sizes;
}();

// A zeroed, cache-line-aligned array of `buckets` (a power of two). Returns nullptr when out of memory.
Bucket* table_try_alloc(size_t buckets);
void table_free(Bucket* table, size_t buckets);
// Returns the pages of buckets [first, first + count) to the OS; they read as empty buckets afterwards. Has
// no effect on an array that is too small to be mapped.
void table_discard(Bucket* table, size_t buckets, size_t first, size_t count);
// Call when a rehash has finished filling the array: the background thread then collapses it into huge pages.
// With huge pages from the start, the first write to each page would zero 2 MiB at once, which can take 5 ms
// in a virtual machine.
void table_rehash_done(Bucket* table, size_t buckets);
// As table_rehash_done(), for the first array of a dict, which is still empty. In a command that runs in time
// slices, this call may yield (base/threads/time_slice.h).
void table_presized(Bucket* table, size_t buckets);
// Bytes that table_try_alloc(buckets) occupies.
size_t table_bytes(size_t buckets);
// Bytes of all mapped arrays of the server. mem_used() does not see them: used_memory is the sum of the two.
size_t table_mapped_bytes();

// Allocates an empty child bucket for an array of 2^exp buckets.
Bucket* child_alloc(unsigned exp);
void child_free(Bucket* b);

// Whether tables may start to change their size. kAvoid: only when they are very full or very empty; kForbid:
// only when very full. A resize that has started goes on.
enum class ResizePolicy : uint8_t { kAllow, kAvoid, kForbid };
// Set or get the current server's resize policy (base/memory/memory_account.h). May be called from any
// thread.
void set_resize_policy(ResizePolicy policy);
ResizePolicy resize_policy();

// Running totals over a set of dicts, so that INFO does not have to visit them.
struct Usage {
  size_t dicts = 0;  // dicts that have an array
  size_t array_bytes = 0;
  size_t children = 0;
  size_t mark_bytes = 0;       // of the arrays' MarkIndexes
  size_t rehashing = 0;        // dicts that are being resized
  size_t rehashing_bytes = 0;  // bytes of their old arrays
};

// The DEBUG HTSTATS statistics of one table, or their sum over many dicts.
struct TableStats {
  static constexpr size_t kChainLengths = 50;

  int table = 0;
  int64_t rehash_index = -1;
  size_t top_level = 0;
  size_t children = 0;
  size_t used = 0;
  size_t max_chain = 0;
  size_t chains[kChainLengths] =
      {};  // chains[n]: top-level buckets with n children; the last counts all longer

  void add(const TableStats& other);
  // Appends the text of Valkey 9.1 (`full`: with the chains).
  void print(std::string* out, bool full) const;
};

}  // namespace kvasir::dict
