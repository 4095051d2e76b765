#include "base/memory/alloc.h"
#include "types/list/quicklist.h"

namespace kvasir {

QuicklistReader::QuicklistReader(const Quicklist& list, size_t index, ListEnd towards)
    : forward_(towards == ListEnd::kTail) {
  if (index >= list.count_) return;
  size_t offset;
  open(list.locate(index, &offset));
  at_.offset = offset;
  if (!at_.node->plain) at_.pos = Listpack(data_).at(static_cast<int64_t>(offset));
}

void QuicklistReader::close() {
  if (own_ == nullptr) return;
  if (own_plain_) {
    static_cast<StrBuf*>(own_)->release();
  } else {
    mem_free(own_);
  }
  own_ = nullptr;
}

void QuicklistReader::open(Quicklist::Node* n) {
  close();
  at_ = {n, 0, Listpack::kNone};
  if (n == nullptr) return;
  data_ = n->data;
  if (n->compressed) {
    data_ = own_ = Quicklist::unpacked(n);
    own_plain_ = n->plain;
  }
  if (!forward_) at_.offset = n->count - 1;
  if (!n->plain) at_.pos = forward_ ? Listpack(data_).first() : Listpack(data_).last();
}

bool QuicklistReader::next() {
  Quicklist::Node* const n = at_.node;
  if (!started_ || n == nullptr) {
    started_ = true;
    return n != nullptr;
  }
  if (!n->plain) {
    const Listpack lp(data_);
    at_.pos = forward_ ? lp.next(at_.pos) : lp.prev(at_.pos);
    at_.offset += forward_ ? 1 : SIZE_MAX;
    if (at_.pos != Listpack::kNone) return true;
  }
  open(forward_ ? n->next : n->prev);
  return at_.node != nullptr;
}

ListItem QuicklistReader::item() const {
  ListItem item;
  if (at_.node->plain) {
    item.buffer = static_cast<StrBuf*>(data_);
    item.text = item.buffer->slice();
  } else {
    static_cast<ListpackItem&>(item) = Listpack(data_).get(at_.pos);
  }
  return item;
}

bool QuicklistReader::equals(const ListpackNeedle& needle) const {
  return at_.node->plain ? static_cast<StrBuf*>(data_)->slice() == needle.text()
                         : Listpack(data_).equals(at_.pos, needle);
}

}  // namespace kvasir
