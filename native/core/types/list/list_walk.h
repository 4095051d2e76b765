// The CollectionWalk of a quicklist (types/collection_walk.h), node by node from the head.
//
// Nodes have no keys and must be delivered in order, so the walk records the node pointers when it opens: one
// pointer per several kilobytes of elements. Before a node changes or is deleted, the walk saves an Image of
// it: a copy of its bytes (still compressed, if they were) or a reference to its buffer. For a deleted node
// it takes ownership of the bytes instead of copying them. Compressing or decompressing a node does not count
// as a change.
#pragma once

#include <memory>
#include <unordered_map>
#include <vector>

#include "base/memory/alloc.h"
#include "base/strings/strbuf.h"
#include "types/collection_walk.h"
#include "types/list/quicklist.h"

namespace kvasir {

class ListWalk final : public OpenWalk<ListWalk> {
 public:
  explicit ListWalk(Quicklist* list);

  // Called before a node's elements change or the node is deleted. For a deletion, *taken says whether a walk
  // has taken over the node's data.
  void before_change(const Quicklist::Node* n, bool* taken = nullptr);
  bool step(uint64_t until_us) override;

 private:
  struct Free {
    void operator()(void* data) const { mem_free(data); }
  };
  struct Image {
    bool plain;
    size_t size;
    StrRef buffer;  // holds the bytes, or null
    SnapshotCopy bytes;
    std::unique_ptr<void, Free> taken;  // the data of a deleted node
    Slice taken_bytes;
  };
  static constexpr uint32_t kNoPlace = UINT32_MAX;
  // Whether the next node is in memory.
  bool fetch_next();
  void deliver(size_t place);
  // The element of places_ that has the node's index in nodes_, or the free element where that index would
  // go.
  uint32_t& place_of(const Quicklist::Node* n);

  std::vector<const Quicklist::Node*> nodes_;  // in list order; nullptr: see images_
  size_t at_ = 0;                              // index of the next node to deliver
  // A hash table with linear probing that maps a node to its index in nodes_. The whole table is built at
  // once, and a map with one allocation per node would be too slow for that. An index below at_ may refer to
  // a freed node.
  std::vector<uint32_t> places_;
  std::unordered_map<size_t, Image> images_;  // by index in nodes_
};

}  // namespace kvasir
