#include "keyspace/recount.h"

#include "keyspace/charge.h"
#include "keyspace/value.h"

namespace kvasir {

namespace {

size_t recount_value(const Entry& e) {
  const CollectionOps* const ops = value_ops(e.type());
  return ops != nullptr && ops->recount != nullptr ? ops->recount(e.collection()) : value_charge(e);
}

size_t recount_slot(const Database& db, int slot) {
  const EntryDict& keys = db.slot(slot)->keys;
  size_t sum = db.is_clustered() && !keys.empty() ? kSlotCharge : 0;
  EntryDict::ConstIterator it(keys);
  while (const Entry* const e = it.next()) sum += kKeyCharge + e->key().size + recount_value(*e);
  return sum;
}

}  // namespace

size_t recount_charge(const Database& db) {
  size_t sum = 0;
  for (int s = db.next_slot(KeyIndex::kAll, 0); s >= 0; s = db.next_slot(KeyIndex::kAll, s + 1))
    sum += recount_slot(db, s);
  return sum;
}

void verify_charges(Keyspace& ks) {
  ks.complete_held_edit();
  for (int id = 0; id < ks.databases(); id++) {
    const Database& db = ks.db(id);
    size_t visible = 0;
    for (int s = db.next_with_dict(0); s < Database::kSlots; s = db.next_with_dict(s + 1)) {
      CHECK(db.slot(s)->charge == recount_slot(db, s));
      if (!db.hidden(s)) visible += db.slot(s)->charge;
    }
    CHECK(db.key_charge() == visible);
  }
}

}  // namespace kvasir
