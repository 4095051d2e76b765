// Clients blocked on keys (BLPOP, BZPOPMIN, XREAD BLOCK and similar): their keys, their order and their
// timeouts.
//
// A command that finds nothing to do calls Call::block() and returns without a reply. The request is kept and
// run again, whole, when one of its keys may have data for it; if the command still finds nothing it blocks
// again, with the deadline and the place in the queues that it had. Clients are served in the order in which
// they blocked, right after the command, transaction or script that made the key ready and before anything
// else runs.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "base/strings/slice.h"
#include "keyspace/db_key.h"
#include "keyspace/keyspace.h"

namespace kvasir {

struct Client;

inline constexpr int64_t kNoDeadline = 0;

// The wait state of a client, stored in the Client while it is blocked on keys.
struct BlockedOnKeys {
  Type type;             // the value type that can serve it
  bool unblock_on_gone;  // also wake if the key is deleted or changes type (XREADGROUP)
  int64_t deadline_ms;   // as Core::elapsed_ms(); kNoDeadline: no timeout
  uint64_t order = 0;    // queue position; 0: blocking for the first time
  std::vector<std::pair<size_t, std::string>> new_args;  // replacement arguments for the rerun
  uint64_t run_ns = 0;                                   // time spent in the command so far
  int64_t retry_ms = kNoDeadline;                        // see BlockedClients::retry_at()

  using Queue = std::map<uint64_t, Client*>;  // by order
  struct Place {
    const DbKey* key;
    Queue::iterator at;
  };
  std::vector<Place> places;
};

class BlockedClients final : private KeyObserver {
 public:
  explicit BlockedClients(Keyspace* ks) : KeyObserver(&ks->observers, kObservePresence), ks_(*ks) {}

  // Clients blocked on keys of one type, all blocked clients, and the keys that they wait for.
  [[nodiscard]] size_t waiting(Type t) const { return by_type_[static_cast<size_t>(t)]; }
  [[nodiscard]] size_t clients() const { return clients_; }
  [[nodiscard]] size_t keys() const { return waiting_.size(); }
  [[nodiscard]] size_t keys_on_gone() const { return on_gone_.size(); }
  // Blocked clients that have a timeout.
  [[nodiscard]] size_t timed() const { return deadlines_.size(); }

  // Puts the client into the queue of each key: at the end, or where it was if it has blocked before. A key
  // named twice counts once.
  void block(Client* c, int db, std::vector<std::string> keys, std::unique_ptr<BlockedOnKeys> what);
  // Runs the blocked client's command again at this Core::elapsed_ms(), even if no key has changed. At most
  // once per block().
  void retry_at(Client* c, int64_t time_ms);
  // Marks a key ready for each client whose retry is due.
  void mark_due_retries(int64_t now_ms);
  // Removes the client from all queues and returns its wait state.
  std::unique_ptr<BlockedOnKeys> unblock(Client* c);

  // A key is ready if it may serve a blocked client, or was deleted, since the last take_ready().
  [[nodiscard]] bool any_ready() const { return !ready_.empty(); }
  std::vector<DbKey> take_ready();
  // The first client blocked on the key whose BlockedOnKeys::order is above `order`, or nullptr.
  [[nodiscard]] Client* next_in_queue(const DbKey& key, uint64_t order) const;
  // All keys of a database that have blocked clients, for SWAPDB.
  [[nodiscard]] std::vector<std::string> keys_in(int db) const;

  // The client with the earliest expired timeout, or nullptr.
  [[nodiscard]] Client* overdue(int64_t now_ms) const;
  // The time of the next timeout or retry; kNoDeadline: never.
  [[nodiscard]] int64_t next_deadline_ms() const;

 private:
  void on_ready(const Database& db, Slice key, Type type) override;
  void on_gone(const Database& db, Slice key) override;
  void before_flush(int db) override;
  void after_swap(int a, int b) override;
  void mark_ready(int db, Slice key);

  Keyspace& ks_;
  std::unordered_map<DbKey, BlockedOnKeys::Queue, DbKeyHash> waiting_;
  std::set<std::pair<int64_t, Client*>> deadlines_, retries_;
  uint64_t last_order_ = 0;
  std::vector<DbKey> ready_;
  std::unordered_set<DbKey, DbKeyHash> is_ready_;  // the keys in ready_
  size_t by_type_[kMaxTypes] = {};
  size_t clients_ = 0;
  std::unordered_map<const DbKey*, size_t> on_gone_;  // clients with unblock_on_gone, by key of waiting_
};

}  // namespace kvasir
