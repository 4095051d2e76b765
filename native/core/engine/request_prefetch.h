// Prefetches the memory that a request will read, in three stages. Each stage reads the memory that the
// previous one fetched.
#pragma once

#include "keyspace/keyspace.h"
#include "keyspace/value_prefetch.h"
#include "state/requests/pending.h"

namespace kvasir {

class RequestPrefetch {
 public:
  explicit RequestPrefetch(Keyspace* keyspace) : keyspace_(*keyspace) {}

  // Stage 1: prefetches the hash bucket of the request's first key in database `db`.
  [[gnu::always_inline]] void bucket(const Pending& p, int db) {
    if (p.hash != 0) keyspace_.db(db).prefetch_bucket(KeyRef({}, p.hash, p.slot));
  }
  [[gnu::always_inline]] void entry(const Pending& p, int db) {
    if (p.hash != 0) keyspace_.db(db).prefetch_entry(KeyRef({}, p.hash, p.slot));
  }
  // Stage 3: notes the part of a collection that the command will read, for the next run_values() to
  // prefetch.
  [[gnu::always_inline]] void add_value(Pending* p, int db) {
    const Command* c = p->command;
    if (c == nullptr || c->element < 0 || p->hash == 0) return;
    const auto at = static_cast<uint32_t>(c->element);
    const Slice element = at != 0 && at < p->request.argc ? p->request.argv[at] : Slice();
    values_.add(keyspace_.db(db), KeyRef({}, p->hash, p->slot), element, &p->element_hash);
  }
  void run_values() { values_.run(); }

 private:
  Keyspace& keyspace_;
  ValuePrefetch values_;
};

}  // namespace kvasir
