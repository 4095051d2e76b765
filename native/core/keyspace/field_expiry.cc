// The keyspace's part of hash field expiry. Each database has an index of the hashes that have expiring
// fields, which the expiry cycle uses to remove expired fields.
//
// A hash is indexed under a deadline (hash_filed_ms) no later than that of any of its fields, so the index
// never misses an expired field. The indexed deadline may be too early, since removing fields does not
// reindex the hash. The cycle then visits the hash once without removing anything, and reindexes it. The
// cycle defers hashes that a long command is using (keyspace/key_hold.h). It also defers those in a slot that
// is being imported, because the slot's owner decides when their fields expire.
#include <algorithm>
#include <array>

#include "keyspace/keyspace.h"

namespace kvasir {

namespace {
constexpr int64_t kHiddenRetryMs = 500;
}  // namespace

void Keyspace::file(Database& db, int slot, Entry* e) {
  const Collection c = e->collection();
  if (!hash_has_deadlines(c)) return hash_set_filed_ms(c, kNoExpiry);
  hash_set_filed_ms(c, hash_earliest_deadline(c));
  db.hash_deadlines_.add(e);
  db.count_dated_hash(slot, true);
}

void Keyspace::unindex_hash(Database& db, int slot, Entry* e) {
  const Collection c = e->collection();
  const int64_t filed_ms = hash_filed_ms(c);
  if (filed_ms == kNoExpiry) return;
  db.hash_deadlines_.remove(e, filed_ms);
  hash_set_filed_ms(c, kNoExpiry);
  db.count_dated_hash(slot, false);
}

void Keyspace::reindex_hash(Database& db, int slot, Entry* e) {
  const Collection c = e->collection();
  const int64_t filed_ms = hash_filed_ms(c);
  if (!hash_has_deadlines(c)) {
    if (filed_ms != kNoExpiry) unindex_hash(db, slot, e);
  } else if (filed_ms == kNoExpiry) {
    file(db, slot, e);
  } else if (const int64_t earliest = hash_earliest_deadline(c); earliest < filed_ms) {
    db.hash_deadlines_.remove(e, filed_ms);
    hash_set_filed_ms(c, earliest);
    db.hash_deadlines_.add(e);
  }
}

size_t Keyspace::expire_fields(Database& db, size_t max, bool* looked) {
  Entry* e = nullptr;
  *looked = db.hash_deadlines_.take_before(now_ms, &e, 1) == 1;
  if (!*looked) return 0;
  const std::string key = e->key().str();
  const KeyRef k = ref(db, key);
  const bool is_held = hold_.holder != nullptr && hold_.holder->is_using(*e);
  if (db.hidden(k.slot) || is_held) {
    hash_set_filed_ms(e->collection(), is_held ? now_ms : now_ms + kHiddenRetryMs);
    db.hash_deadlines_.add(e);
    return 0;
  }
  changing(db, k, e);
  // take_before() has removed the hash from the index. Record that, or deleting the key would remove it
  // again.
  Collection c = e->collection();
  hash_set_filed_ms(c, kNoExpiry);
  db.count_dated_hash(k.slot, false);

  std::array<HashField*, kMaxFields> due;
  const size_t booked = value_charge(*e);
  const size_t n = hash_take_due(&c, now_ms, due.data(), std::min(max, due.size()));
  e->set_collection(c);
  db.rebook(k.slot, booked, value_charge(*e));
  const bool emptied = hash_size(c) == 0;
  if (!emptied) file(db, k.slot, e);
  if (n == 0) return 0;

  std::array<Slice, kMaxFields> names;
  for (size_t i = 0; i < n; i++) names[i] = due[i]->field();
  stats.expired_fields += n;
  signals_->propagate_field_delete(db, key, {names.data(), n}, emptied, lazyfree_expire);
  notify(kNotifyExpired, "hexpired", key, db);
  if (notifies_fields()) signals_->notify_fields("hexpired", key, {names.data(), n}, db.id());
  for (size_t i = 0; i < n; i++) HashField::destroy(due[i]);
  if (emptied) {
    remove(db, k, lazyfree_server_del);
    notify(kNotifyGeneric, "del", key, db);
  }
  modified_by_server(db, key);
  return n;
}

}  // namespace kvasir
