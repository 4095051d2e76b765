// A group's pending entries ordered by delivery time, for XREADGROUP CLAIM. Entries with the same time stay
// in the order of their insertion.
#pragma once

#include <cstdint>
#include <tuple>

#include "types/stream/btree.h"
#include "types/stream/stream_nodes.h"

namespace kvasir {

class DeliveryOrder {
  struct Stamp {
    int64_t delivered_ms;
    uint64_t sequence;
  };
  struct StampTraits {
    using Key = Stamp;
    using Value = StreamId;
    using Probe = Stamp;
    static const Stamp& probe(const Stamp& s) { return s; }
    static bool below(const Stamp& a, const Stamp& b) {
      return std::tie(a.delivered_ms, a.sequence) < std::tie(b.delivered_ms, b.sequence);
    }
    static bool not_above(const Stamp& a, const Stamp& b) { return !below(b, a); }
  };

 public:
  using Place = BTree<StampTraits>::Place;

  [[nodiscard]] Place oldest() const { return ids_.first(); }
  [[nodiscard]] size_t bytes() const { return mem_usable(this) + ids_.bytes() + stamps_.bytes(); }

  // Inserts the entry or moves it.
  void set(const StreamId& id, int64_t delivered_ms) {
    erase(id);
    const Stamp stamp{delivered_ms, next_sequence_++};
    ids_.insert(stamp, id);
    stamps_.insert(id, stamp);
  }

  void erase(const StreamId& id) {
    const auto place = stamps_.find(id);
    if (!place) return;
    ids_.erase(place.value());
    stamps_.erase(id);
  }

  // Each of these two relocates one leaf of its tree and advances *at. After the last leaf it resets *at and
  // returns false.
  bool defrag_stamps(StreamId* at, Relocator& relocator);
  bool defrag_ids(StreamId* at, Relocator& relocator);

 private:
  BTree<StampTraits> ids_;
  BTree<StreamIdTraits<Stamp>> stamps_;
  uint64_t next_sequence_ = 0;
};

}  // namespace kvasir
