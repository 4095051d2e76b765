// Deletes all keys of a hash slot, in all databases, step by step. Cluster mode only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "keyspace/key_writer.h"

namespace kvasir {

class SlotDeletion {
 public:
  explicit SlotDeletion(int slot) : slot_(slot) {}
  [[nodiscard]] int slot() const { return slot_; }

  // Deletes the keys of up to `chains` chains of a dict. declare(KeyWriter&) must declare each deletion.
  // False: no key is left.
  template <class F>
  bool step(Keyspace& ks, bool lazy, size_t chains, F declare) {
    std::vector<std::string> found;
    for (; chains > 0 && db_ < ks.databases(); chains--) {
      Database& db = ks.db(db_);
      const SlotDict* const dict = db.slot(slot_);
      if (dict == nullptr || dict->keys.empty()) {
        db_++;
        cursor_ = 0;
        continue;
      }
      found.clear();
      // The scan wraps around until the dict is empty, since keys may have been added meanwhile.
      cursor_ = dict->keys.scan(cursor_, [&](const Entry* e) { found.push_back(e->key().str()); });
      for (const std::string& key : found) {
        KeyWriter writer(ks, db, ks.ref(db, key), Lookup::kRaw);
        if (!writer.exists()) continue;
        writer.remove(lazy);
        declare(writer);
      }
    }
    return db_ < ks.databases();
  }

 private:
  int slot_;
  int db_ = 0;
  uint64_t cursor_ = 0;
};

}  // namespace kvasir
