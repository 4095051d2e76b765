// Fills or replaces a data set from a file or a full sync. Unlike KeyWriter it sends no keyspace events and
// counts no single changes, so command handlers must not use it (test/unit/native/layers.test.ts checks
// that).
//
// The count of unsaved changes belongs to the data set. It ends when that is discarded, and begins anew when
// a complete one has arrived from elsewhere than the RDB file. So a load that fails leaves nothing to save.
#pragma once

#include <algorithm>
#include <span>

#include "keyspace/keyspace.h"

namespace kvasir {

class KeyspaceLoader {
 public:
  explicit KeyspaceLoader(Keyspace& ks) : ks_(ks) {}

  // Takes e. False: the key exists, and e is still the caller's.
  bool insert(Database& db, const KeyRef& k, Entry* e) { return ks_.load(db, k, e); }
  void remove(Database& db, const KeyRef& k) { ks_.remove(db, k, false); }
  // Empties all databases.
  void clear(bool async) {
    ks_.empty_databases(-1, async);
    ks_.dirty_ = 0;
  }
  // Exchanges all databases with those of `other`, which must have the same number and kind of databases.
  void exchange(Keyspace& other) { ks_.exchange(other); }
  // The data set is complete, and is in no file. Counts each key, and one change if there is none.
  void mark_unsaved() {
    uint64_t keys = 0;
    for (int i = 0; i < ks_.databases(); i++) keys += ks_.db(i).all_keys();
    ks_.dirty_ = std::max<uint64_t>(keys, 1);
  }

  // Propagate the deletion of a key or of fields that had expired in the file and were skipped.
  void propagate_expired(Database& db, Slice key) {
    ks_.signals_->propagate_delete(db, key, ks_.lazyfree_expire);
  }
  void propagate_expired_fields(Database& db, Slice key, std::span<const Slice> fields) {
    ks_.signals_->propagate_field_delete(db, key, fields, false, ks_.lazyfree_expire);
  }

 private:
  Keyspace& ks_;
};

}  // namespace kvasir
