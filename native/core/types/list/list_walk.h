// A walk through a quicklist (types/collection_walk.h), node by node from the head.
//
// Nodes have no names and their order matters, so the chain as it was is noted at the opening: a pointer a
// node, which is for kilobytes of elements. A node that is about to change or to go leaves its image in its
// place: a copy of its bytes, compressed if it was, or a reference of its buffer. Compressing and
// uncompressing a node changes nothing that matters here.
#pragma once

#include <unordered_map>
#include <vector>

#include "base/strbuf.h"
#include "types/collection_walk.h"
#include "types/list/quicklist.h"

namespace kvasir {

class ListWalk final : public OpenWalk<ListWalk> {
 public:
  explicit ListWalk(Quicklist* list);

  // Before the elements of a node change or it goes.
  void leaving(const Quicklist::Node* n);
  bool step(uint64_t until_us) override;

 private:
  struct Image {
    bool plain;
    size_t size;
    StrRef buffer;  // holds the bytes, or there is none
    SnapshotCopy bytes;
  };
  void deliver(size_t place);

  std::vector<const Quicklist::Node*> nodes_;  // in their order; nullptr: there is an image
  size_t at_ = 0;                              // places before it have been delivered
  // Their places. One behind at_ may be that of a node that has gone.
  std::unordered_map<const Quicklist::Node*, size_t> places_;
  std::unordered_map<size_t, Image> images_;  // by place
};

}  // namespace kvasir
