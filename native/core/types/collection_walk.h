// Delivers a point-in-time view of a large collection in slices, while the collection keeps changing.
//
// A snapshot (keyspace/snapshot.h) opens a CollectionWalk when it reaches a large collection, or when one is
// written before the snapshot reaches it. The walk has its own cursor and delivers each element that the
// collection held at opening exactly once. Opening copies nothing except a list's chain of nodes. Several
// walks may be open on one collection, each at its own position.
//
// Elements behind the cursor have been delivered. A walk's side set lists the elements ahead of the cursor
// that it must skip. Mutators notify the walks, to keep this invariant:
//
//   (I1) An element ahead of the cursor is unchanged and undelivered, unless it is in the walk's side set.
//
//   before_change(e)  e will be changed, moved or removed: if it is ahead of the cursor, delivers it now, or
//                     removes it from the side set if it is there.
//   after_change(e)   e was changed, moved or inserted: if it is ahead of the cursor, adds it to the side
//                     set.
//
// So the cost of a write is proportional to the elements that it writes. The cursor order depends on the
// type: Dict::scan() order in hash tables (types/table_walk.h), score order in sorted sets
// (types/zset/zset_walk.h). The nodes of lists and streams must be delivered in order, so their walks keep a
// copy of each changed node until the cursor reaches it (types/list/list_walk.h, types/stream/stream_walk.h).
//
// A value lists its open walks in `Walks`. The list is nearly always empty, so a mutator checks one pointer.
// The value must not move or be freed until its last walk ends, but need not belong to a key
// (keyspace/snapshot.h keeps alive the values whose key is gone).
#pragma once

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>

#include "base/check.h"
#include "base/memory/snapshot_memory.h"
#include "base/strings/slice.h"
#include "dict/table.h"

namespace kvasir {

class HashField;
class ListpackView;
struct CollectionView;
struct ListNodeView;
struct StreamId;
namespace vec {
class VectorSet;
}

// Receives a walk's output. A sink must not keep references to its arguments, but may retain a StrBuf.
class CollectionSink {
 public:
  virtual ~CollectionSink() = default;
  // Called once per element or node, depending on the type. List and stream nodes arrive in order.
  virtual void field(const HashField& f) = 0;
  virtual void member(Slice member) = 0;
  virtual void scored(Slice member, double score) = 0;
  virtual void path(Slice path, CollectionView hash) = 0;
  virtual void vector(const vec::VectorSet& set, uint32_t id) = 0;
  virtual void list_node(const ListNodeView& node) = 0;
  virtual void stream_node(const StreamId& id, const ListpackView& entries) = 0;
  // Called after a stream's nodes: the group count, then each group with its pending entries and its
  // consumers. Each consumer is followed by its pending ids.
  virtual void groups(size_t n) = 0;
  virtual void group(Slice name, const StreamId& last_id, int64_t entries_read, size_t pending) = 0;
  virtual void pending(const StreamId& id, int64_t delivered_ms, uint64_t deliveries, Slice consumer) = 0;
  virtual void consumers(size_t n) = 0;
  virtual void consumer(Slice name, int64_t seen_ms, int64_t active_ms, size_t pending) = 0;
  virtual void consumer_pending(const StreamId& id) = 0;
  // Whether a stream's groups are to be delivered before its nodes instead.
  [[nodiscard]] virtual bool wants_groups_first() const { return false; }
  // Called after everything has been delivered.
  virtual void end() = 0;
};

class CollectionWalk {
 public:
  virtual ~CollectionWalk() = default;
  CollectionWalk(const CollectionWalk&) = delete;
  CollectionWalk& operator=(const CollectionWalk&) = delete;

  // Elements or nodes that are still to be delivered.
  [[nodiscard]] size_t left() const { return left_; }
  // Must be called before anything is delivered. The sink must outlive the walk.
  void deliver_to(CollectionSink* sink) { sink_ = sink; }
  // Charges the walk's memory to the snapshot budget from now on.
  virtual void charge_to(SnapshotMemory* memory) {
    copies_ = SnapshotCharge(memory, SnapshotCharge::Account::kBuffers, copies_.bytes());
    retained_ = SnapshotCharge(memory, SnapshotCharge::Account::kRetained, retained_.bytes());
  }
  // Delivers elements until mono_us() reaches `until_us`, making some progress unless it is then waiting().
  // Returns false at the end or after an error().
  virtual bool step(uint64_t until_us) = 0;
  // The last step ended at a node that the spill thread is reading.
  [[nodiscard]] bool waiting() const { return waiting_; }
  // The errno of a failed read from a spill file, or 0.
  [[nodiscard]] int error() const { return error_; }

 protected:
  // A walk that has to wait for a spilled node also fetches those after it, within these limits.
  static constexpr size_t kFetchAheadNodes = 1024, kFetchAheadBytes = 512 * 1024;

  explicit CollectionWalk(size_t left) : left_(left) {}
  [[nodiscard]] CollectionSink& sink() const { return *sink_; }
  // Counts one element as delivered and returns the sink for it.
  CollectionSink& deliver_one() {
    CHECK(left_ > 0);
    left_--;
    return *sink_;
  }
  // Asserts that every element has been delivered.
  void expect_done() const { CHECK(left_ == 0); }
  [[nodiscard]] SnapshotCopy copy_node(Slice node) {
    copied_bytes_ += node.size;
    return {node, copies_.memory(), copied_bytes_ > kUnspilledBytes};
  }
  // Whether load_node() may be called. If not, the walk is waiting().
  bool fetch_node(const SnapshotCopy& copy) {
    waiting_ = !copy.fetch();
    return !waiting_;
  }
  // Returns false and sets error() if the copy cannot be read.
  bool load_node(const SnapshotCopy& copy, std::string* out) {
    out->resize(copy.size());
    if (!copy.read(0, copy.size(), out->data())) error_ = errno;
    return error_ == 0;
  }

  SnapshotCharge copies_;    // copies of changed elements
  SnapshotCharge retained_;  // side sets and referenced buffers, which are part of used_memory

 private:
  // The first copies stay in memory, or a snapshot would wait for the spill thread once for each short list.
  static constexpr size_t kUnspilledBytes = 128 * 1024;

  CollectionSink* sink_ = nullptr;
  size_t left_;
  size_t copied_bytes_ = 0;
  int error_ = 0;
  bool waiting_ = false;
};

template <class W>
class OpenWalk;

// The walks that are open on a value. W is the type's walk class.
template <class W>
class Walks {
 public:
  Walks() = default;
  Walks(const Walks&) = delete;
  Walks& operator=(const Walks&) = delete;
  ~Walks() { DCHECK(first_ == nullptr); }

  explicit operator bool() const { return first_ != nullptr; }
  template <class... A>
  void before_change(const A&... element) const {
    for (OpenWalk<W>* w = first_; w != nullptr; w = w->next_walk_)
      static_cast<W*>(w)->before_change(element...);
  }
  template <class... A>
  void after_change(const A&... element) const {
    for (OpenWalk<W>* w = first_; w != nullptr; w = w->next_walk_)
      static_cast<W*>(w)->after_change(element...);
  }
  // Runs every walk to its end now and closes it. For changes such as encoding conversions, which are O(n)
  // anyway.
  void finish() {
    while (first_ != nullptr) {
      OpenWalk<W>* const w = first_;
      while (w->step(~uint64_t{0})) {
      }
      w->close();
    }
  }
  // Closes all walks, when the value is being destroyed and the walks no longer need it.
  void close() {
    while (first_ != nullptr) first_->close();
  }

 private:
  friend class OpenWalk<W>;
  OpenWalk<W>* first_ = nullptr;
};

// Base class of each type's walk. It is linked into the value's Walks until it is closed.
template <class W>
class OpenWalk : public CollectionWalk {
 public:
  ~OpenWalk() override { close(); }
  // Unlinks the walk, which stops change notifications.
  void close() {
    if (walks_ == nullptr) return;
    OpenWalk** at = &walks_->first_;
    while (*at != this) at = &(*at)->next_walk_;
    *at = next_walk_;
    walks_ = nullptr;
  }

 protected:
  OpenWalk(Walks<W>* walks, size_t elements) : CollectionWalk(elements), walks_(walks) {
    next_walk_ = std::exchange(walks->first_, this);
  }

 private:
  friend class Walks<W>;
  Walks<W>* walks_;  // nullptr: closed
  OpenWalk* next_walk_;
};

}  // namespace kvasir
