#include "keyspace/local_edits.h"

#include <utility>

#include "keyspace/value.h"

namespace kvasir {

bool LocalEdits::keep_original(const KeyWriter& key) {
  DbKey id{key.db().id(), key.name().str()};
  if (originals_.contains(id)) return true;
  if (originals_.size() == kMaxKeys) return false;
  originals_.emplace(std::move(id), value_duplicate(*key.entry(), key.name(), key.expire_ms()));
  set_observing(true);
  return true;
}

void LocalEdits::undo() {
  set_observing(false);
  for (const auto& [id, original] : std::exchange(originals_, {})) {
    KeyWriter key(ks_, ks_.db(id.db), ks_.ref(id.db, id.name), Lookup::kRaw);
    if (!key.exists()) {
      value_destroy(original);
      continue;
    }
    key.set(original);
    key.unchanged();
  }
}

// The key was evicted, or written after the replica was made writable: the saved original is out of date.
void LocalEdits::on_changed(const Database& db, Slice key, uint64_t /*hash*/, bool /*by_client*/) {
  if (const auto node = originals_.extract({db.id(), key.str()})) value_destroy(node.mapped());
  set_observing(any());
}

void LocalEdits::before_flush(int db) {
  std::erase_if(originals_, [db](const auto& item) {
    if (db >= 0 && item.first.db != db) return false;
    value_destroy(item.second);
    return true;
  });
  set_observing(any());
}

}  // namespace kvasir
