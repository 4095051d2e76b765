// The CollectionWalk of a set's or hash's hash table (types/collection_walk.h).
//
// It uses the order of Dict::scan(), by reversed hash bits, which resizing does not change. So an element's
// hash alone tells whether the cursor has passed it. A bucket merged by a shrink may hold elements that were
// already passed; they are filtered out individually.
#pragma once

#include "base/system/clock.h"
#include "dict/dict.h"
#include "dict/scan_ahead.h"
#include "types/collection_walk.h"
#include "types/hash/hash_field.h"
#include "types/member.h"

namespace kvasir {

inline void deliver_element(CollectionSink& sink, const HashField* f) { sink.field(*f); }
inline void deliver_element(CollectionSink& sink, const Member* m) { sink.member(m->bytes()); }

template <class Traits>
class TableWalk final : public OpenWalk<TableWalk<Traits>> {
 public:
  using Table = Dict<Traits>;
  using Elem = typename Traits::Elem;

  TableWalk(Walks<TableWalk>* walks, Table* table)
      : OpenWalk<TableWalk>(walks, table->size()), table_(*table) {}

  void before_change(Elem e, uint64_t hash) {
    if (Table::scan_passed(cursor_, hash)) return;
    if (!side_.empty() && side_.erase(Traits::key(e), hash) != Elem{}) return;
    deliver(e);
  }
  void after_change(Elem e, uint64_t hash) {
    if (Table::scan_passed(cursor_, hash)) return;
    side_.insert_new(e, hash);
    this->retained_.set(side_.mem_bytes());
  }

  bool step(uint64_t until_us) override {
    if (this->left() == 0) return false;
    ScanAhead<Table> ahead(&table_, cursor_);
    for (unsigned n = 1; this->left() > 0; n++) {
      const bool some_passed = table_.scan_returns(cursor_);
      cursor_ = ahead.step([&](Elem e) {
        if (!some_passed && side_.empty()) return deliver(e);
        const Slice key = Traits::key(e);
        const uint64_t hash = Traits::hash(key);
        if (some_passed && Table::scan_passed(cursor_, hash)) return;
        if (side_.empty() || side_.erase(key, hash) == Elem{}) deliver(e);
      });
      if (cursor_ == 0) this->expect_done();
      if (n % kChainsPerClockCheck == 0 && mono_us() >= until_us) break;
    }
    return this->left() > 0;
  }

 private:
  static constexpr unsigned kChainsPerClockCheck = 16;

  void deliver(Elem e) { deliver_element(this->deliver_one(), e); }

  Table& table_;
  uint64_t cursor_ = 0;
  Table side_;  // the side set of (I1); does not own its elements
};

}  // namespace kvasir
