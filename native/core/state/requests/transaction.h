// The command queue of MULTI and the watched keys of WATCH.
#pragma once

#include <cstdint>
#include <string>
#include <unordered_map>
#include <vector>

#include "keyspace/db_key.h"
#include "keyspace/keyspace.h"
#include "resp/saved_request.h"
#include "state/requests/command.h"

namespace kvasir {

struct Client;

// Between MULTI and EXEC or DISCARD.
struct Transaction {
  struct Queued {
    SavedRequest request;
    Command* command;
    uint64_t hash;  // of its first key, and that key's slot: see Pending
    int slot;
  };
  static constexpr size_t kUsualSize = 16;  // initial capacity of the queue
  std::vector<Queued> queue;
  uint64_t command_flags = 0;            // union of the queued commands' flags
  uint64_t common_flags = ~uint64_t{0};  // their intersection
  size_t bytes = 0;                      // size of their arguments
  int db = 0;                            // the database in which the next queued command will run
  bool refused = false;                  // a command could not be queued: EXEC will discard

  // Frees the queue once EXEC is certain to run nothing.
  void drop_queue();
};

// The keys that one client watches.
struct Watching {
  struct Key {
    int db;
    std::string name;
    bool was_due;  // already expired at WATCH, so its removal is not a change
  };
  std::vector<Key> keys;
  size_t bytes = 0;      // memory of `keys`
  bool changed = false;  // a watched key changed: EXEC replies null, and watching stops
};

// Maps keys to the clients that watch them. A client appears under a key at most once.
class WatchedKeys final : private KeyObserver {
 public:
  explicit WatchedKeys(Keyspace* ks) : KeyObserver(&ks->observers, kObserveChanges), ks_(ks) {}
  [[nodiscard]] size_t clients() const { return clients_; }
  [[nodiscard]] size_t keys() const { return index_.size(); }

  void watch(Client* c, int db, Slice key);
  // Unwatches all of the client's keys and clears its `changed` flag.
  void unwatch(Client* c);
  // Whether EXEC must not run: a watched key has changed, or has expired since WATCH.
  [[nodiscard]] bool broken(const Client& c) const;
  // Called after a load, which adds keys without reporting each one. Every watched key that exists counts as
  // changed.
  void loaded() { flushed(-1); }

 private:
  void on_changed(const Database& db, Slice key, uint64_t hash, bool by_client) override;
  void before_flush(int db) override { flushed(db); }
  void before_swap(int a, int b) override {
    flushed(a, b);
    flushed(b, a);
  }
  // The database (-1: all) is about to be flushed, or swapped with `with` if that is not -1.
  void flushed(int db, int with = -1);
  void mark_changed(Client* c);
  void drop(Client* c);
  [[nodiscard]] bool due(const Watching::Key& k) const;

  Keyspace* ks_;
  std::unordered_map<DbKey, std::vector<Client*>, DbKeyHash> index_;
  size_t clients_ = 0;
};

}  // namespace kvasir
