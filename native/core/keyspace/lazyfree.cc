#include "keyspace/lazyfree.h"

#include <memory>

#include "base/memory/memory_account.h"
#include "base/threads/background.h"
#include "keyspace/value.h"

namespace kvasir {

namespace {

// Runs `release` in the background, and counts `objects` as pending until then.
template <class Release>
void free_in_background(size_t objects, Release release) {
  MemoryAccount::current().lazyfree_pending += objects;
  run_in_background([objects, release = std::move(release)] {
    release();
    MemoryAccount::current().lazyfree_pending -= objects;
    MemoryAccount::current().lazyfree_done += objects;
  });
}

}  // namespace

void free_contents(Database::Contents&& contents) {
  const Database::Contents c = std::move(contents);
  c.for_each_slot([](SlotDict& dict) { dict.keys.clear([](Entry* e) { value_destroy(e); }); });
}

void lazyfree_entry(Entry* e) {
  if (value_free_effort(*e) <= kLazyfreeEffort) {
    value_destroy(e);
    return;
  }
  free_in_background(1, [e] { value_destroy(e); });
}

void lazyfree_contents(Database::Contents&& c) {
  if (c.keys == 0) {
    free_contents(std::move(c));
    return;
  }
  const size_t n = c.keys;
  // A job must be copyable and Contents is not, hence the shared pointer.
  auto shared = std::make_shared<Database::Contents>(std::move(c));
  free_in_background(n, [shared] { free_contents(std::move(*shared)); });
}

void lazyfree_pieces(std::deque<std::string>&& pieces) {
  const size_t n = pieces.size();
  if (n == 0) return;
  auto shared = std::make_shared<std::deque<std::string>>(std::move(pieces));
  free_in_background(n, [shared] { shared->clear(); });
}

LazyfreeStats lazyfree_stats() {
  return {MemoryAccount::current().lazyfree_pending.load(), MemoryAccount::current().lazyfree_done.load()};
}
void lazyfree_reset_stats() { MemoryAccount::current().lazyfree_done = 0; }

}  // namespace kvasir
