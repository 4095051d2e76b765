// Shorthands for tests that prepare keys. Like commands, they go through KeyWriter.
#pragma once

#include "keyspace/key_writer.h"

namespace kvasir {

inline void put_key(Keyspace& ks, Database& db, const KeyRef& k, Entry* e) {
  KeyWriter key(ks, db, k, Lookup::kRaw);
  key.set(e);
  key.changed_uncounted();
}

// nullptr if the key is missing.
inline Entry* take_key(Keyspace& ks, Database& db, const KeyRef& k) {
  KeyWriter key(ks, db, k, Lookup::kRaw);
  if (!key.exists()) return nullptr;
  Entry* e = key.take();
  key.changed_uncounted();
  return e;
}

inline bool remove_key(Keyspace& ks, Database& db, const KeyRef& k) {
  Entry* e = take_key(ks, db, k);
  if (e != nullptr) ks.free_entry(e, false);
  return e != nullptr;
}

inline void set_key_expire(Keyspace& ks, Database& db, const KeyRef& k, int64_t expire_ms) {
  KeyWriter key(ks, db, k, Lookup::kRaw);
  key.set_expire(expire_ms);
  key.changed_uncounted();
}

// Mutable access, for tests of the layers below KeyWriter.
inline Entry* raw_entry(Keyspace& ks, Database& db, const KeyRef& k) {
  return const_cast<Entry*>(KeyWriter(ks, db, k, Lookup::kRaw).entry());
}

}  // namespace kvasir
