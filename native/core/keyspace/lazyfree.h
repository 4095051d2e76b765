// Lazy freeing. Expensive frees (a whole database, a big collection) go to one background thread. Cheap ones
// happen at once, since handing them over would cost more.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>

#include "keyspace/database.h"

namespace kvasir {

// Frees the entry now if that is cheap (value_free_effort), else in the background. A string buffer that has
// other references only loses this one.
void lazyfree_entry(Entry* e);
// Frees a detached database in the background.
void lazyfree_contents(Database::Contents&& c);
// Frees a detached database now.
void free_contents(Database::Contents&& c);

// Frees a link's buffered replication input in the background.
void lazyfree_pieces(std::deque<std::string>&& pieces);

struct LazyfreeStats {
  uint64_t pending;  // objects (entries) handed over and not freed yet: lazyfree_pending_objects
  uint64_t freed;    // since the last reset: lazyfreed_objects
};
LazyfreeStats lazyfree_stats();
void lazyfree_reset_stats();

}  // namespace kvasir
