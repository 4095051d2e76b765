#include "base/memory/huge_page.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <algorithm>
#include <cstdint>

namespace kvasir::alloc_detail {

namespace {

constexpr int kMadvCollapse = 25;
constexpr size_t kMostSmallPages = kHugePage / 4096;

// These count the resident ones among the `count` small pages of a huge page, or return -1.
ptrdiff_t count_by_pagemap(const char* page, size_t count) {
  const int fd = open("/proc/self/pagemap", O_RDONLY | O_CLOEXEC);
  if (fd < 0) return -1;
  uint64_t entries[kMostSmallPages];
  const size_t bytes = count * sizeof *entries;
  const size_t offset = reinterpret_cast<uintptr_t>(page) / kHugePage * bytes;
  const ssize_t got = pread(fd, entries, bytes, static_cast<off_t>(offset));
  close(fd);
  if (got != static_cast<ssize_t>(bytes)) return -1;
  return std::count_if(entries, entries + count, [](uint64_t entry) { return entry >> 63 != 0; });
}

ptrdiff_t count_by_mincore(char* page, size_t count) {
  unsigned char pages[kMostSmallPages];
  if (mincore(page, kHugePage, pages) != 0) return -1;
  return std::count_if(pages, pages + count, [](unsigned char p) { return (p & 1) != 0; });
}

}  // namespace

bool resident(char* page) {
  static const size_t count = kHugePage / static_cast<size_t>(sysconf(_SC_PAGESIZE));
  // systemd's @system-service filter lacks mincore, and may kill a process that calls it. pagemap needs a
  // free descriptor and a dumpable process, so it is only the second choice.
  static const bool filtered = prctl(PR_GET_SECCOMP) > 0;
  const ptrdiff_t there = filtered ? count_by_pagemap(page, count) : count_by_mincore(page, count);
  return there * 16 >= static_cast<ptrdiff_t>(count) * 15;
}

bool collapse(char* page) { return madvise(page, kHugePage, kMadvCollapse) == 0; }

// Advice for a part would split malloc's mapping. mremap() refuses a split one, and each realloc() would
// copy.
void ask_for_huge_pages(void* p, size_t n) {
  const size_t before = reinterpret_cast<uintptr_t>(p) % static_cast<size_t>(sysconf(_SC_PAGESIZE));
  madvise(static_cast<char*>(p) - before, before + n, MADV_HUGEPAGE);
}

bool can_collapse() {
  static const bool can = madvise(nullptr, 0, kMadvCollapse) == 0;
  return can;
}

}  // namespace kvasir::alloc_detail
