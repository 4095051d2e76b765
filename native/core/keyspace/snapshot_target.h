// The consumer of a snapshot walk (snapshot.h): a file, a replica or a slot export.
#pragma once

#include <cstdint>
#include <memory>
#include <span>

#include "keyspace/entry.h"
#include "types/collection_walk.h"

namespace kvasir {

class SnapshotTarget {
 public:
  virtual ~SnapshotTarget() = default;
  struct Size {
    uint64_t keys = 0;
    uint64_t expires = 0;
  };
  // Called first, with the size of each database.
  virtual void begin(std::span<const Size> databases) = 0;
  // Delivers an entry, which may change after the call. Databases and slots (0 outside cluster mode) may come
  // in any order, though fewer switches are cheaper. Returns false to stop the walk.
  virtual bool entry(int db, int slot, const Entry& e) = 0;
  // Opens a collection that will be delivered in pieces. The returned sink gets `elements` elements (nodes
  // for a list or stream), interleaved with other entries, and its end() precedes the target's. If the walk
  // is abandoned, the sink is destroyed without end(). The target must save everything except the elements,
  // such as the key and the expiry time, during this call. Several collections may be open at once. Returns
  // nullptr to get this collection whole, through entry(), instead.
  virtual std::unique_ptr<CollectionSink> open(int /*db*/, int /*slot*/, const Entry& /*e*/,
                                               size_t /*elements*/) {
    return nullptr;
  }
  [[nodiscard]] virtual bool wants_database(int /*db*/) const { return true; }
  // False: only keys and expiry times are read, so no collection is opened.
  [[nodiscard]] virtual bool wants_values() const { return true; }
  // Whether the walk is given up when snapshots exhaust the memory.
  [[nodiscard]] virtual bool may_fail() const { return wants_values(); }
  // Whether a key may be delivered some time after it was written (deferred_keys.h).
  [[nodiscard]] virtual bool may_defer() const { return wants_values(); }
  // Backpressure: while true the walk pauses. A write to a key that is not delivered yet may still deliver
  // that key.
  [[nodiscard]] virtual bool full() const { return false; }
  // Called after everything has been delivered.
  virtual void end() = 0;
};

}  // namespace kvasir
