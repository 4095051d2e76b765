// The addresses of a graph's nodes, by id. They are kept in pages, which are freed with their last node.
#pragma once

#include <cstddef>
#include <cstdint>

#include "types/vector/flat_array.h"

namespace kvasir::vec {

using Id = uint32_t;
inline constexpr Id kNoId = UINT32_MAX;

class NodeTable {
 public:
  NodeTable() = default;
  NodeTable(const NodeTable&) = delete;
  NodeTable& operator=(const NodeTable&) = delete;
  // Frees the pages, not the nodes.
  ~NodeTable();

  [[nodiscard]] size_t size() const { return size_; }
  [[nodiscard]] size_t bytes() const { return pages_.bytes() + page_bytes_; }
  // Above every id in the table.
  [[nodiscard]] size_t limit() const { return pages_.size() * kPageIds; }

  [[nodiscard]] uint8_t* find(Id id) const {
    return id < limit() && (pages_[id / kPageIds].used >> id % kPageIds & 1) != 0 ? *slot(id) : nullptr;
  }
  // The id must be in the table.
  [[nodiscard]] uint8_t* at(Id id) const {
    DCHECK(find(id) != nullptr);
    return *slot(id);
  }
  [[nodiscard]] uint8_t** slot(Id id) const { return &pages_[id / kPageIds].nodes[id % kPageIds]; }
  [[nodiscard]] Id next(size_t from) const;
  // The highest id plus 1.
  [[nodiscard]] size_t end() const;
  [[nodiscard]] Id first_unused() const;

  void insert(Id id, uint8_t* node);
  void erase(Id id);
  // Relocates the page that holds an id.
  void defrag(Id id, Relocator& relocator);

  static constexpr size_t kPageIds = 64;

 private:
  struct Page {
    uint8_t** nodes;
    uint64_t used;  // a bit for each id
  };

  FlatArray<Page> pages_;
  size_t size_ = 0;
  size_t page_bytes_ = 0;
  mutable size_t full_pages_ = 0;  // the pages before this one are full
};

}  // namespace kvasir::vec
