// Pointers by small ids. A new pointer gets the lowest free id, and a page without pointers is freed, so the
// table shrinks with its contents and never moves them all at once.
#pragma once

#include <array>
#include <cstdint>
#include <memory>

#include "base/check.h"
#include "search/memory.h"

namespace kvasir::search {

using Id = uint32_t;
inline constexpr Id kNoId = UINT32_MAX;
// The ids from here on are free for other meanings.
inline constexpr Id kIdLimit = 0xffff0000;

template <class T>
class IdTable {
 public:
  [[nodiscard]] size_t size() const { return size_; }
  // Every id in use is lower.
  [[nodiscard]] size_t end() const { return pages_.size() * kPerPage; }
  // One more than the highest id in use.
  [[nodiscard]] size_t highest() const {
    size_t n = end();
    while (n > 0 && (*this)[static_cast<Id>(n - 1)] == nullptr) n--;
    return n;
  }
  [[nodiscard]] size_t bytes() const {
    return used_pages_ * sizeof(Page) + pages_.capacity() * sizeof pages_[0];
  }

  // Precondition: the id is in use.
  T*& operator[](Id id) const { return pages_[id / kPerPage]->items[id % kPerPage]; }
  // The lowest id in use from `from` on, or kNoId.
  [[nodiscard]] Id next(size_t from) const {
    while (from < end()) {
      const Page* page = pages_[from / kPerPage].get();
      if (page != nullptr && page->items[from % kPerPage] != nullptr) return static_cast<Id>(from);
      from += page != nullptr ? 1 : kPerPage - from % kPerPage;
    }
    return kNoId;
  }

  // The lowest free id from `from` on.
  [[nodiscard]] Id next_free(size_t from) const {
    while (contains(from)) from += pages_[from / kPerPage]->used < kPerPage ? 1 : kPerPage - from % kPerPage;
    return static_cast<Id>(from);
  }

  // Takes the `preferred` id if that is free.
  Id add(T* item, Id preferred = kNoId) {
    const Id id = preferred != kNoId && !contains(preferred) ? preferred : lowest_free();
    if (id >= end()) pages_.resize(id / kPerPage + 1);
    CHECK(end() < kIdLimit);
    std::unique_ptr<Page>& page = pages_[id / kPerPage];
    if (!page) {
      page = std::make_unique<Page>();
      used_pages_++;
    }
    page->items[id % kPerPage] = item;
    page->used++;
    size_++;
    return id;
  }

  void remove(Id id) {
    std::unique_ptr<Page>& page = pages_[id / kPerPage];
    page->items[id % kPerPage] = nullptr;
    page->first_free = std::min(page->first_free, id % kPerPage);
    open_page_ = std::min<size_t>(open_page_, id / kPerPage);
    size_--;
    if (--page->used > 0) return;
    page.reset();
    used_pages_--;
    while (!pages_.empty() && !pages_.back()) pages_.pop_back();
    open_page_ = std::min(open_page_, pages_.size());
  }

 private:
  static constexpr uint32_t kPerPage = 255;  // with the header, a page has 2 KB
  struct Page : Counted {
    uint32_t used = 0;
    uint32_t first_free = 0;  // no lower item is free
    std::array<T*, kPerPage> items = {};
  };

  [[nodiscard]] bool contains(size_t id) const {
    return id < end() && pages_[id / kPerPage] && (*this)[static_cast<Id>(id)] != nullptr;
  }
  Id lowest_free() {
    for (; open_page_ < pages_.size() && pages_[open_page_]; open_page_++) {
      Page& page = *pages_[open_page_];
      if (page.used == kPerPage) continue;
      while (page.items[page.first_free] != nullptr) page.first_free++;
      return static_cast<Id>(open_page_ * kPerPage + page.first_free);
    }
    return static_cast<Id>(open_page_ * kPerPage);
  }

  Vector<std::unique_ptr<Page>> pages_;
  size_t open_page_ = 0;  // no lower page has room
  size_t size_ = 0, used_pages_ = 0;
};

}  // namespace kvasir::search
