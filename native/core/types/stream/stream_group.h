// Consumer groups: the read position, the consumers, and their unacknowledged entries (the pending entries
// list, PEL).
//
// The group's PEL holds each entry's delivery time, delivery count and consumer. A consumer's PEL holds only
// ids. Invariant: every id in the group's PEL is in the PEL of the consumer named there, and in no other.
// An entry that XNACK has released has no consumer.
//
// Groups and consumers are ordered bytewise by name.
#pragma once

#include <cstddef>
#include <cstdint>

#include "base/strings/slice.h"
#include "types/collection_walk.h"
#include "types/stream/btree.h"
#include "types/stream/stream_nodes.h"

namespace kvasir {

class Consumer;

// An entry that was delivered and not acknowledged.
struct PendingEntry {
  // A released entry has a rank in place of a time. Ranks are far below all times and rise with each release,
  // so the delivery order begins with the released entries, in the order of their release.
  static constexpr bool is_rank(int64_t delivered_ms) { return delivered_ms < INT64_MIN / 2; }

  int64_t delivered_ms;
  uint64_t deliveries;
  const Consumer* consumer;

  [[nodiscard]] bool released() const { return consumer == nullptr; }
  // Empty for a released entry.
  [[nodiscard]] Slice consumer_name() const;
  // Stops at INT64_MAX, because XCLAIM could not propagate a larger count to replicas and the AOF.
  void count_delivery() {
    if (deliveries < INT64_MAX) deliveries++;
  }
};
struct Empty {};

using PendingEntries = BTree<StreamIdTraits<PendingEntry>>;
using PendingIds = BTree<StreamIdTraits<Empty>>;

// BTree traits for pointers to named objects. The name follows the object in the same allocation.
template <class T>
struct NamedTraits {
  using Key = const T*;
  using Value = Empty;
  using Probe = Slice;
  static Slice probe(const T* t) { return t->name(); }
  static bool below(const T* t, const Slice& name) { return compare(t->name(), name) < 0; }
  static bool not_above(const T* t, const Slice& name) { return compare(t->name(), name) <= 0; }
};

class Consumer {
 public:
  static constexpr int64_t kNeverActive = -1;

  static Consumer* make(Slice name);
  static void destroy(Consumer* c);
  [[nodiscard]] Slice name() const { return {reinterpret_cast<const char*>(this + 1), name_size_}; }
  // Memory usage, including its PEL.
  [[nodiscard]] size_t bytes() const { return mem_usable(this) + pending.bytes(); }

  int64_t seen_ms = 0;               // last attempted read or claim
  int64_t active_ms = kNeverActive;  // last successful read or claim
  PendingIds pending;

 private:
  explicit Consumer(Slice name);
  uint32_t name_size_;
};

inline Slice PendingEntry::consumer_name() const { return released() ? Slice("") : consumer->name(); }

using Consumers = BTree<NamedTraits<Consumer>>;

class DeliveryOrder;
class GroupWalk;
struct DefragCursor;

class StreamGroup {
 public:
  static constexpr int64_t kUnknown = -1;

  static StreamGroup* make(Slice name, const StreamId& last_id, int64_t entries_read);
  static void destroy(StreamGroup* g);
  [[nodiscard]] StreamGroup* duplicate() const;
  [[nodiscard]] Slice name() const { return {reinterpret_cast<const char*>(this + 1), name_size_}; }
  // Memory usage, including the PEL and the consumers, of which `samples` are measured.
  [[nodiscard]] size_t bytes(size_t samples) const;
  // Its part of CollectionOps::charge. Visits every consumer.
  [[nodiscard]] size_t recount() const;
  // The following edits add their change of that to *total.
  void book_in(size_t* total) { charge_total_ = total; }
  // The cost of destroy(), in allocations.
  [[nodiscard]] size_t free_effort() const;
  // One step of CollectionOps::defrag.
  bool defrag(DefragCursor& cursor, Relocator& relocator);

  [[nodiscard]] const Consumers& consumers() const { return consumers_; }
  [[nodiscard]] const PendingEntries& pending() const { return pending_; }
  // nullptr if there is no such consumer.
  [[nodiscard]] const Consumer* consumer(Slice name) const;
  [[nodiscard]] Consumer* consumer(Slice name) { return writable(std::as_const(*this).consumer(name)); }
  // nullptr if the consumer already exists.
  Consumer* add_consumer(Slice name);
  // Also removes its pending entries.
  void remove_consumer(Consumer* c);

  // Assigns the pending entry to the consumer, creating it if needed (*added). An existing entry keeps its
  // other fields.
  PendingEntry& assign(const StreamId& id, Consumer* c, bool* added = nullptr);
  // Returns an existing pending entry for writing.
  PendingEntry& change(const StreamId& id);
  // Takes the pending entry from its consumer, creating it if needed, and gives it the next rank.
  PendingEntry& release(const StreamId& id);
  // Visits every consumer.
  [[nodiscard]] size_t count_released() const;
  // Returns false if the entry is not pending.
  bool acknowledge(const StreamId& id);

  // Built on first use, so that only groups that are read with CLAIM pay for it.
  const DeliveryOrder& delivery_order();
  [[nodiscard]] bool has_delivery_order() const { return delivery_order_ != nullptr; }
  // Sets the time of an entry from assign() or change(), and its place in the delivery order.
  void set_delivery_time(const StreamId& id, PendingEntry* entry, int64_t delivered_ms);

  // For loading, where the PEL precedes the consumers. Returns false for a duplicate id.
  bool load_pending(const StreamId& id, int64_t delivered_ms, uint64_t deliveries);
  // The entry must not have a consumer yet.
  void load_owner(const PendingEntries::Place& place, Consumer* c);
  // Whether every pending entry has a consumer.
  [[nodiscard]] bool owned() const { return count_released() == 0; }

  StreamId last_id;      // the last delivered id
  int64_t entries_read;  // entries ever added up to last_id, or kUnknown

  Walks<GroupWalk> walks;
  bool removed = false;  // removed from its stream; its last walk destroys it

 private:
  StreamGroup(Slice name, const StreamId& last_id, int64_t entries_read);
  ~StreamGroup();
  // The group owns its consumers. Its trees store them as const because readers can reach the trees.
  Consumer* writable(const Consumer* c) { return const_cast<Consumer*>(c); }
  // A decrease wraps around.
  void book(size_t change) {
    if (charge_total_ != nullptr) *charge_total_ += change;
  }

  size_t* charge_total_ = nullptr;
  PendingEntries pending_;
  Consumers consumers_;
  DeliveryOrder* delivery_order_ = nullptr;
  int64_t next_rank_ = INT64_MIN;
  uint32_t name_size_;
};

using StreamGroups = BTree<NamedTraits<StreamGroup>>;

}  // namespace kvasir
