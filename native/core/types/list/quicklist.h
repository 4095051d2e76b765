// Quicklist: a long list as a chain of nodes. Each node is a listpack with a bounded number of bytes or
// elements ("packed"), or a single large element ("plain").
//
// Nodes fill, split and merge exactly as in Valkey, because clients can observe it: a list becomes a listpack
// again when a single packed node is left (types/list/list.h). The limits are fixed when the quicklist is
// created.
//
// With compression depth d, the first and last d nodes are uncompressed, and the others are LZF-compressed if
// that makes them smaller. A reader decompresses into its own memory and changes nothing, so there can be
// several readers. A write decompresses the node, and settle() compresses it again.
//
// A large element is a StrBuf, shared with the request that it came in and with replies.
//
// Invariants: no node is empty; count_ is the sum of the nodes' counts; a node's `size` is its uncompressed
// size.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/strings/slice.h"
#include "base/strings/strbuf.h"
#include "types/collection_walk.h"
#include "types/listpack.h"
#include "types/type.h"

namespace kvasir {

// An element as read. The text is valid until the list changes or the reader advances.
struct ListItem : ListpackItem {
  const StrBuf* buffer = nullptr;  // holds the text if it is large
};

// An element to store. If `buffer` is set, `text` is its whole content, and a large element shares the buffer
// instead of being copied.
struct ListValue {
  Slice text;
  const StrBuf* buffer = nullptr;
};

// A node's stored bytes. Valid until the node changes.
struct ListNodeView {
  bool plain;
  Slice bytes;  // the element or listpack; LZF-compressed if shorter than `size`
  size_t size;
  StrBuf* buffer;  // holds the bytes, or nullptr
};

enum class ListEnd : uint8_t { kHead, kTail };

// The size limit of a node, or of a list that is a single listpack (list-max-listpack-size).
struct ListNodeLimit {
  size_t bytes;
  size_t count;
  // Converts the setting. It limits either bytes or count; the other is SIZE_MAX.
  static ListNodeLimit of(int64_t fill);
  [[nodiscard]] bool exceeded(size_t bytes, size_t count) const;
};

class ListWalk;

class Quicklist {
 public:
  struct Node {
    Node* prev;
    Node* next;
    void* data;  // listpack, StrBuf (plain) or Packed (compressed)
    size_t size;
    uint32_t count;
    bool plain : 1;
    bool compressed : 1;
    bool incompressible : 1;  // compression failed since the last change
  };
  // An element's place: its node, its index in that node, and its position in the (unpacked) listpack.
  struct Place {
    Node* node = nullptr;
    size_t offset = 0;
    Listpack::Pos pos = Listpack::kNone;
  };

  static Quicklist* make(const EncodingLimits& limits);
  static void destroy(Quicklist* q);
  [[nodiscard]] Quicklist* duplicate() const;

  [[nodiscard]] size_t size() const { return count_; }
  [[nodiscard]] size_t nodes() const { return nodes_; }
  [[nodiscard]] int fill() const { return fill_; }
  [[nodiscard]] bool compresses() const { return depth_ != 0; }
  [[nodiscard]] size_t bytes(size_t samples) const;
  [[nodiscard]] const Node* first_node() const { return head_; }
  [[nodiscard]] const Node* last_node() const { return tail_; }
  static ListNodeView view(const Node* n);
  // The total uncompressed size of all nodes.
  [[nodiscard]] size_t unpacked_bytes() const { return unpacked_bytes_; }

  // packed_threshold: see EncodingLimits::list_packed_threshold. The text must not point into this list.
  void push(ListEnd end, const ListValue& v, size_t packed_threshold);
  // Appends a non-empty listpack as a new node and takes ownership of it.
  void append_listpack(Listpack lp);
  // Appends a plain node, whatever its size. Takes over the caller's reference to the buffer.
  void append_plain(StrBuf* buffer);
  void insert(const Place& at, bool after, const ListValue& v, size_t packed_threshold);
  void replace(const Place& at, const ListValue& v, size_t packed_threshold);
  // Removes up to `count` elements from index `start` on.
  void erase(size_t start, size_t count);
  // Removes up to `limit` (0: all) elements equal to `text`, starting at the given end.
  size_t remove(Slice text, size_t limit, ListEnd from);
  // If the list is a single packed node within `limit`, destroys the quicklist and returns the listpack,
  // which the caller then owns. Otherwise returns nullptr and changes nothing.
  static void* dissolve(Quicklist* q, const ListNodeLimit& limit);
  // Relocates the first node, or, unless `first`, the node after the one relocated last. Returns false after
  // the last.
  bool defrag_node(bool first, Relocator& relocator);

  Walks<ListWalk> walks;

 private:
  friend class QuicklistReader;
  struct Packed {  // a node's LZF bytes
    size_t size;
    char bytes[];
  };

  [[nodiscard]] bool large(size_t size, size_t packed_threshold) const;
  [[nodiscard]] bool room_in(const Node* n, size_t size, size_t packed_threshold) const;
  [[nodiscard]] bool mergeable(const Node* a, const Node* b) const;
  // An unlinked node with one element. A packed node allocates at least `room` bytes.
  static Node* make_node(const ListValue& v, bool plain, size_t room = 0);
  static Node* make_packed(Listpack lp);
  static Node* make_plain(StrBuf* buffer);
  static void free_node(Node* n);
  // Frees a node's data.
  static void release(const Node& n);
  void link(Node* beside, Node* n, bool after);
  void unlink_and_free(Node* n);
  // Splits a packed node. The new, unlinked node gets the elements after (or before) the one at `offset`.
  Node* split(Node* n, size_t offset, bool after);
  Node* merge(Node* a, Node* b);
  Node* merge_around(Node* center);
  // The node of an element and its index there. Precondition: index < size().
  [[nodiscard]] Node* locate(size_t index, size_t* offset) const;
  // Decompresses a node into a new listpack or StrBuf, which the caller owns.
  static void* unpacked(const Node* n);
  // remove() within one node. Frees the node if it becomes empty.
  size_t remove_in(Node* n, const ListpackNeedle& needle, size_t limit, bool last_ones);
  // Removes elements from one packed node. Frees the node if it becomes empty.
  void erase_in(Node* n, Listpack::Pos pos, size_t count);

  // Decompresses a packed node and returns its listpack for writing. Call changed() afterwards.
  Listpack open(Node* n);
  // Precondition: the node is linked.
  void changed(Node* n, Listpack lp);
  static void unpack(Node* n);
  static void pack(Node* n);
  // The bytes of a node that is not compressed.
  static Slice image(const Node* n);
  // Reapplies the compression depth after `n` was changed or added (nullptr: after a node was removed).
  void settle(Node* n);

  Node* head_ = nullptr;
  Node* tail_ = nullptr;
  Node* defrag_next_ = nullptr;  // kept here because finding a node by its index takes linear time
  size_t count_ = 0;
  size_t unpacked_bytes_ = 0;
  uint32_t nodes_ = 0;
  int16_t fill_;
  uint16_t depth_;
};

// Iterates from an index towards the tail or the head. The list must not change meanwhile. An item is valid
// until the reader advances.
class QuicklistReader {
 public:
  // kTail reads forwards. An index out of range yields nothing.
  QuicklistReader(const Quicklist& list, size_t index, ListEnd towards);
  ~QuicklistReader() { close(); }
  QuicklistReader(const QuicklistReader&) = delete;
  QuicklistReader& operator=(const QuicklistReader&) = delete;

  // Advances to the next element (the first, on the first call). Returns false at the end.
  bool next();
  // Combines next() and item(), decoding the element only once. Only for reading towards the tail.
  bool take(ListItem* item) {
    if (at_.node != nullptr && at_.offset == at_.node->count) open(at_.node->next);
    if (at_.node == nullptr) return false;
    at_.offset++;
    if (at_.node->plain) {
      *item = this->item();
    } else {
      static_cast<ListpackItem&>(*item) = Listpack(data_).take(&at_.pos);
      item->buffer = nullptr;
    }
    return true;
  }
  // The current element.
  [[nodiscard]] ListItem item() const;
  [[nodiscard]] bool equals(const ListpackNeedle& needle) const;
  [[nodiscard]] const Quicklist::Place& place() const { return at_; }

 private:
  void open(Quicklist::Node* n);
  void close();

  Quicklist::Place at_;
  bool forward_;
  bool started_ = false;
  void* data_ = nullptr;  // the current node's uncompressed data
  void* own_ = nullptr;   // data_, if this reader decompressed it and must free it
  bool own_plain_ = false;
};

}  // namespace kvasir
