// One pass over all databases that offers each of their allocations to a Relocator.
//
// Steps run only where any key could be deleted, so the only pointers to an entry are those that a deletion
// updates: in the dict of its slot and in the index of hashes with expiring fields. The scan itself
// keeps numbers and key names between steps, so the keyspace may change in any way.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "keyspace/keyspace.h"
#include "types/defrag.h"

namespace kvasir {

class DefragScan {
 public:
  explicit DefragScan(Keyspace* keyspace) : keyspace_(*keyspace) {}

  void restart();
  // Handles one bucket or a part of one collection. A collection is continued in later steps once max_fields
  // of its allocations have been visited or mono_us() reaches `until_us`. Returns false at the end.
  bool step(uint64_t until_us);
  // Whether the scan has, since restart(), skipped a collection because a snapshot had it open.
  [[nodiscard]] bool skipped_open_collection() const { return skipped_; }

  Relocator relocator;
  uint64_t max_fields = 1000;
  // Keys that had an allocation moved, and keys that had none.
  uint64_t key_hits = 0, key_misses = 0;

 private:
  struct UnfinishedKey {
    std::string name;
    DefragCursor cursor;
    bool moved;
  };

  void step_slot(Database& db, SlotDict& dict, uint64_t until_us);
  void step_unfinished(Database& db, uint64_t until_us);
  // These two return the entry's address.
  Entry* visit(Database& db, Entry* e, uint64_t until_us);
  Entry* move_entry(Database& db, Entry* e);
  bool may_scan_collection(const Entry& e);
  // Returns true if there is more to do.
  bool scan_collection(Entry* e, DefragCursor& cursor, uint64_t until_us);
  void count_key(bool moved) { (moved ? key_hits : key_misses)++; }

  Keyspace& keyspace_;
  int db_ = 0;
  int slot_ = 0;
  size_t index_ = 0;
  bool skipped_ = false;
  std::vector<UnfinishedKey> unfinished_;  // from the last bucket
};

}  // namespace kvasir
