#include "dict/table.h"

#include <sys/mman.h>

#include <algorithm>
#include <atomic>
#include <bit>
#include <cstdio>
#include <cstdlib>

#include "base/check.h"
#include "base/memory/alloc.h"
#include "base/memory/huge_page.h"
#include "base/memory/memory_account.h"
#include "base/threads/background.h"
#include "base/threads/time_slice.h"

namespace kvasir::dict {
namespace {

constexpr size_t kLine = sizeof(Bucket);
static_assert(kDiscardBytes == alloc_detail::kHugePage, "an array is collapsed a huge page at a time");

// Allocations larger than kMaxSlabObject are only 16-byte aligned. Such an array gets one extra cache line
// for alignment, and the allocation's address is stored in the word before the array.
constexpr bool needs_manual_alignment(size_t bytes) {
  return bytes > kMaxSlabObject && bytes < kMapThreshold;
}

// A rehash frees one array's children while allocating those of the next size, so adjacent sizes use
// different slab sets (mem_alloc_line).
constexpr bool second_lines(unsigned exp) { return exp % 2 != 0; }

Bucket* map_table(size_t bytes) {
  // A huge page needs a 2 MiB boundary, which mmap does not promise: map more and trim.
  const size_t align = bytes >= kDiscardBytes ? kDiscardBytes : 0;
  void* p = mmap(nullptr, bytes + align, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  if (p == MAP_FAILED) return nullptr;
  auto at = reinterpret_cast<uintptr_t>(p);
  if (align != 0) {
    const uintptr_t start = (at + align - 1) & ~(static_cast<uintptr_t>(align) - 1);
    if (start != at) munmap(p, start - at);
    const size_t tail = at + align - start;
    if (tail != 0) munmap(reinterpret_cast<void*>(start + bytes), tail);
    at = start;
  }
  MemoryAccount::current().mapped_tables.fetch_add(bytes, std::memory_order_relaxed);
  return reinterpret_cast<Bucket*>(at);
}

}  // namespace

Bucket* table_try_alloc(size_t buckets) {
  DCHECK(std::has_single_bit(buckets));
  const size_t bytes = buckets * sizeof(Bucket);
  if (bytes >= kMapThreshold) return map_table(bytes);
  if (!needs_manual_alignment(bytes)) {
    void* p = mem_try_alloc(bytes);
    return p == nullptr ? nullptr : static_cast<Bucket*>(memset(p, 0, bytes));
  }
  void* raw = mem_calloc(bytes + kLine);
  const uintptr_t at = (reinterpret_cast<uintptr_t>(raw) + kLine) & ~static_cast<uintptr_t>(kLine - 1);
  reinterpret_cast<void**>(at)[-1] = raw;
  return reinterpret_cast<Bucket*>(at);
}

void table_free(Bucket* table, size_t buckets) {
  if (table == nullptr) return;
  const size_t bytes = buckets * sizeof(Bucket);
  if (bytes >= kMapThreshold) {
    munmap(table, bytes);
    MemoryAccount::current().mapped_tables.fetch_sub(bytes, std::memory_order_relaxed);
    mem_return_lines(second_lines(static_cast<unsigned>(std::countr_zero(buckets))));
  } else {
    mem_free(needs_manual_alignment(bytes) ? reinterpret_cast<void**>(table)[-1] : table);
  }
}

void table_discard(Bucket* table, size_t buckets, size_t first, size_t count) {
  CHECK(first + count <= buckets);
  if (buckets * sizeof(Bucket) < kMapThreshold) return;
  madvise(table + first, count * sizeof(Bucket), MADV_DONTNEED);
}

void table_rehash_done(Bucket* table, size_t buckets) {
  const size_t bytes = buckets * sizeof(Bucket);
  if (bytes < kDiscardBytes || !mem_huge_pages()) return;
  madvise(table, bytes, MADV_HUGEPAGE);
  // khugepaged would take minutes to collapse the array, so do it here. Collapse one huge page at a time, so
  // that a page fault on the event loop waits for at most one. If the array has been freed by then, the call
  // fails or is harmless.
  run_in_background([table, bytes] {
    for (size_t at = 0; at < bytes; at += kDiscardBytes) {
      if (!alloc_detail::collapse(reinterpret_cast<char*>(table) + at)) return;
    }
  });
}

void table_presized(Bucket* table, size_t buckets) {
  const size_t bytes = buckets * sizeof(Bucket);
  if (TimeSlice::current() == nullptr || bytes < kDiscardBytes || !mem_huge_pages())
    return table_rehash_done(table, buckets);
  // Touches each huge page now, and yields in between. Otherwise the first few inserts would fault in all
  // huge pages without a pause.
  madvise(table, bytes, MADV_HUGEPAGE);
  const YieldPoints points;
  for (size_t at = 0; at < buckets; at += kDiscardBytes / sizeof(Bucket)) {
    table[at].meta = 0;
    points.check();
  }
}

size_t table_bytes(size_t buckets) {
  const size_t bytes = buckets * sizeof(Bucket);
  return needs_manual_alignment(bytes) ? bytes + kLine : bytes;
}

size_t table_mapped_bytes() { return MemoryAccount::current().mapped_tables.load(std::memory_order_relaxed); }

Bucket* child_alloc(unsigned exp) {
  auto* b = static_cast<Bucket*>(mem_alloc_line(second_lines(exp)));
  b->meta = 0;
  return b;
}

void child_free(Bucket* b) { mem_free(b); }

void set_resize_policy(ResizePolicy policy) { MemoryAccount::current().resize_policy = policy; }
ResizePolicy resize_policy() { return MemoryAccount::current().resize_policy; }

void TableStats::add(const TableStats& other) {
  top_level += other.top_level;
  children += other.children;
  used += other.used;
  max_chain = std::max(max_chain, other.max_chain);
  for (size_t i = 0; i < kChainLengths; i++) chains[i] += other.chains[i];
}

void TableStats::print(std::string* out, bool full) const {
  char line[160];
  const auto append = [&](int n) { out->append(line, static_cast<size_t>(n)); };
  append(snprintf(line, sizeof(line),
                  "Hash table %d stats (%s):\n table size: %zu\n number of entries: %zu\n", table,
                  table == 0 ? "main hash table" : "rehashing target", top_level * kSlots, used));
  if (table == 0)
    append(snprintf(line, sizeof(line), " rehashing index: %lld\n", static_cast<long long>(rehash_index)));
  if (!full) return;
  const double tops = top_level == 0 ? 1.0 : static_cast<double>(top_level);
  append(snprintf(line, sizeof(line),
                  " top-level buckets: %zu\n child buckets: %zu\n max chain length: %zu\n", top_level,
                  children, max_chain));
  append(snprintf(line, sizeof(line), " avg chain length: %f\n chain length distribution:\n",
                  static_cast<double>(children) / tops));
  for (size_t i = 0; i + 1 < kChainLengths; i++) {
    if (chains[i] == 0) continue;
    append(snprintf(line, sizeof(line), "   %zu: %zu (%.02f%%)\n", i, chains[i],
                    static_cast<double>(chains[i]) / tops * 100));
  }
}

}  // namespace kvasir::dict
