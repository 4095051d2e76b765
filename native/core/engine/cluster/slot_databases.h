// The databases that can have keys in a slot. A node may have thousands of whole ones, of which at most one
// can.
#pragma once

#include "keyspace/keyspace.h"

namespace kvasir {

// Calls visit(Database&) for each of them.
template <class Visit>
void for_each_database_of_slot(Keyspace& ks, int slot, const Visit& visit) {
  for (int db = 0; db < ks.databases() && !ks.whole.contains(db); db++) visit(ks.db(db));
  if (const int db = ks.whole_database_in(slot); db >= 0) visit(ks.db(db));
}

// Database 0 stands for all when the question is whether a slot is hidden.
inline void hide_slot(Keyspace& ks, int slot, bool hidden) {
  ks.db(0).hide(slot, hidden);
  for_each_database_of_slot(ks, slot, [&](Database& db) { db.hide(slot, hidden); });
}

}  // namespace kvasir
