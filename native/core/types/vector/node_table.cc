#include "types/vector/node_table.h"

#include <bit>

namespace kvasir::vec {

NodeTable::~NodeTable() {
  for (const Page& page : pages_) {
    if (page.nodes != nullptr) mem_free(page.nodes);
  }
}

Id NodeTable::next(size_t from) const {
  for (; from < limit(); from = (from / kPageIds + 1) * kPageIds) {
    const uint64_t used = pages_[from / kPageIds].used >> from % kPageIds;
    if (used != 0) return static_cast<Id>(from + std::countr_zero(used));
  }
  return kNoId;
}

size_t NodeTable::end() const { return pages_.empty() ? 0 : limit() - std::countl_zero(pages_.back().used); }

Id NodeTable::first_unused() const {
  while (full_pages_ < pages_.size() && ~pages_[full_pages_].used == 0) full_pages_++;
  const int within = full_pages_ < pages_.size() ? std::countr_one(pages_[full_pages_].used) : 0;
  return static_cast<Id>(full_pages_ * kPageIds + within);
}

void NodeTable::insert(Id id, uint8_t* node) {
  CHECK(id != kNoId && find(id) == nullptr);
  if (id >= limit()) pages_.resize(id / kPageIds + 1);
  Page& page = pages_[id / kPageIds];
  if (page.nodes == nullptr) {
    page.nodes = static_cast<uint8_t**>(mem_alloc(kPageIds * sizeof(uint8_t*)));
    page_bytes_ += mem_usable(page.nodes);
  }
  page.nodes[id % kPageIds] = node;
  page.used |= uint64_t{1} << id % kPageIds;
  size_++;
}

void NodeTable::erase(Id id) {
  Page& page = pages_[id / kPageIds];
  page.used &= ~(uint64_t{1} << id % kPageIds);
  size_--;
  full_pages_ = std::min(full_pages_, id / kPageIds);
  if (page.used != 0) return;
  page_bytes_ -= mem_usable(page.nodes);
  mem_free(page.nodes);
  page.nodes = nullptr;
  while (!pages_.empty() && pages_.back().used == 0) pages_.pop_back();
}

void NodeTable::defrag(Id id, Relocator& relocator) {
  Page& page = pages_[id / kPageIds];
  page.nodes = relocator.relocate(page.nodes);
  if (&page == &pages_.back()) pages_.defrag(relocator);
}

}  // namespace kvasir::vec
