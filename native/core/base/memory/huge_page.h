// Requests huge pages for untouched memory (MADV_HUGEPAGE) and for resident memory (MADV_COLLAPSE, Linux
// 6.1). A refusal by the kernel is harmless.
#pragma once

#include <cstddef>

namespace kvasir::alloc_detail {

inline constexpr size_t kHugePage = size_t{2} << 20;

// Whether at least 15/16 of the huge page is resident. A collapse would make the rest resident too.
bool resident(char* page);
// Collapses the range into a huge page. Takes about 0.3 ms, during which the event loop's page faults block.
// Returns false if refused, for example if no huge page is free; khugepaged may do it later.
bool collapse(char* page);
bool can_collapse();
// Requests huge pages for future faults in an object of malloc whose usable size is `n`.
void ask_for_huge_pages(void* p, size_t n);

}  // namespace kvasir::alloc_detail
