// Client-side caching: tracks which clients may have cached a key, and sends them invalidations.
//
// There are two modes. By default the server records which clients read each key (a table from key name, in
// any database, to client ids), and removes the key once it has sent the invalidation. Broadcasting mode
// records only prefixes: changed keys are collected under each matching prefix, and its clients get one
// message per prefix and turn.
//
// Above tracking-table-max-keys, random keys are invalidated in slices. The id of a client that stops
// tracking stays in the table, so the client gets later invalidations for those keys if it resumes. The table
// is dropped once no current or former tracking client is connected. Ids are never reused.
//
// Invalidations that a command causes for its own client follow its reply; see push.h.
#pragma once

#include <bitset>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <unordered_set>
#include <vector>

#include "base/hashing/crc16.h"
#include "base/hashing/hash.h"
#include "base/math/rng.h"
#include "base/strings/slice.h"
#include "keyspace/keyspace.h"
#include "state/messaging/push.h"

namespace kvasir {

struct Client;
struct Command;

struct TrackingOptions {
  bool bcast = false, optin = false, optout = false, noloop = false;
  uint64_t redirect = 0;  // the client that receives the invalidations instead; 0: none
};

struct TrackedPrefix {
  // Sorted by id. Only one pointer per client is stored, because a client may have thousands of prefixes,
  // which count against maxmemory-clients. The memory per prefix thus stays below what Valkey counts for a
  // prefix.
  std::vector<Client*> clients;
  bool add(Client* c);  // false: already present
  void remove(const Client* c);

  std::map<std::string, uint64_t, std::less<>>
      changed;  // keys changed in this turn, with the writer's client id; 0: none
};
using PrefixTable = std::map<std::string, TrackedPrefix, std::less<>>;

struct ClientTracking {
  TrackingOptions options;
  bool caching = false;          // CLIENT CACHING was given for the next command or transaction
  bool broken_redirect = false;  // the redirect target has disconnected
  std::vector<PrefixTable::iterator> prefixes;  // sorted

  // This client's memory, excluding the prefix strings, which clients share.
  [[nodiscard]] size_t memory() const;
};

class Tracking final : private KeyObserver {
 public:
  // `executing` returns the client of the running command, or nullptr.
  Tracking(Keyspace* ks, Pushes* pushes, const std::map<uint64_t, Client*>* clients, Rng* rng,
           std::function<const Client*()> executing)
      : KeyObserver(&ks->observers, kObserveChanges),
        executing_(std::move(executing)),
        pushes_(pushes),
        clients_(clients),
        rng_(rng),
        ks_(ks) {}

  size_t max_keys = 1000000;  // 0: no limit

  [[nodiscard]] size_t clients() const { return trackers_.size(); }
  [[nodiscard]] size_t keys() const { return order_.size(); }
  [[nodiscard]] size_t trackers() const { return trackers_.size(); }
  [[nodiscard]] size_t items() const { return items_; }  // (key, client) pairs in the table
  [[nodiscard]] size_t prefixes() const { return prefixes_.size(); }

  // Turns tracking on or changes its options. The prefixes are added to the client's existing ones.
  void enable(Client* c, const TrackingOptions& options, std::span<const Slice> prefixes);
  void disable(Client* c);
  // The client is being closed.
  void forget(Client* c);
  // Whether changes must be reported: a client is tracking, or a former one may be in the table.
  [[nodiscard]] bool interested() const { return !trackers_.empty() || !order_.empty(); }
  // Finds the first of `prefixes` that overlaps another, so that one key would match both. `existing`: the
  // overlapping prefix, `with`, is already registered for the client. Returns false if there is no overlap.
  struct Overlap {
    Slice prefix, with;
    bool existing;
  };
  static bool overlap(const Client& c, std::span<const Slice> prefixes, Overlap* found);

  // Records that the client has read the keys of this request in database `db`.
  void remember(Client& tracker, int db, const Command& command, std::span<const Slice> argv);
  // `writer` is the client whose command changed the key, or nullptr.
  void key_modified(Slice key, const Client* writer);
  // A database is being flushed: conservatively invalidates all keys.
  void flushed();
  // Cluster mode: keys of these slots can now change on another shard, which does not know who has read them.
  void slots_left(const std::bitset<kSlotCount>& slots);
  // Called after each of the client's commands, to end CLIENT CACHING unless a transaction is open.
  static void command_done(Client& c, const Command* command);

  // Sends the invalidations that the finished command caused for its own client.
  void send_pending();
  // Sends this turn's changed keys to the clients of each prefix.
  void broadcast();
  [[nodiscard]] bool to_broadcast() const { return !changed_.empty(); }
  // Invalidates a batch of random keys while the table exceeds max_keys. The batch grows the longer the table
  // stays over the limit.
  void limit_keys();
  [[nodiscard]] bool has_too_many_keys() const { return max_keys != 0 && order_.size() > max_keys; }

 private:
  void on_changed(const Database& /*db*/, Slice key, uint64_t hash, bool by_client) override {
    if (!prefixes_.empty() || table_.contains(HashedName{key, hash}))
      key_modified(key, by_client ? executing_() : nullptr);
  }
  void before_flush(int /*db*/) override { flushed(); }
  void before_swap(int /*a*/, int /*b*/) override { flushed(); }

  struct Key {
    std::string name;
    std::vector<uint64_t> ids;  // ascending
    size_t place = 0;           // in order_
  };
  struct HashedName {
    Slice name;
    uint64_t hash;
  };
  struct NameHash {
    using is_transparent = void;
    size_t operator()(const HashedName& n) const { return n.hash; }
    size_t operator()(Slice s) const { return hash_bytes(s); }
    size_t operator()(const std::unique_ptr<Key>& k) const { return hash_bytes(Slice(k->name)); }
  };
  struct NameEqual {
    using is_transparent = void;
    static Slice name(Slice s) { return s; }
    static Slice name(const HashedName& n) { return n.name; }
    static Slice name(const std::unique_ptr<Key>& k) { return k->name; }
    template <class A, class B>
    bool operator()(const A& a, const B& b) const {
      return name(a) == name(b);
    }
  };
  using Table = std::unordered_set<std::unique_ptr<Key>, NameHash, NameEqual>;

  // An invalidation message: the array of keys or null, and its RESP3 and RESP2 frames.
  struct Invalidation {
    explicit Invalidation(Slice array) : body(array, nullptr) {}
    PushBody body;
    PushFrame push, message;
  };
  void send_invalidation(Client& c, Invalidation& what);
  void invalidate(Slice key);
  void invalidate_all(Client& c);
  void drop_table();
  void update_interest();
  Table::node_type take(Table::const_iterator it);

  std::function<const Client*()> executing_;
  Pushes* pushes_;
  const std::map<uint64_t, Client*>* clients_;
  Rng* rng_;
  const Keyspace* ks_;
  std::map<uint64_t, Client*> trackers_;
  std::unordered_set<uint64_t> former_trackers_;  // connected clients that tracked once and do not now
  Table table_;
  std::vector<Key*> order_;  // the same keys, for choosing one at random
  // The slot of each key in order_; 0 outside cluster mode. A name has another slot in each whole database.
  std::vector<uint16_t> slots_;
  static constexpr uint16_t kSeveralSlots = kSlotCount;
  size_t items_ = 0;
  unsigned over_limit_ = 0;  // consecutive limit_keys() calls that ended over the limit
  PrefixTable prefixes_;
  std::map<size_t, size_t> prefix_lengths_;  // length -> number of prefixes
  std::map<Slice, TrackedPrefix*, bool (*)(const Slice&, const Slice&)> changed_{
      [](const Slice& a, const Slice& b) { return compare(a, b) < 0; }};  // prefixes with changed keys
  struct PendingKey {
    bool all;
    std::string key;
  };
  std::vector<PendingKey> pending_;
};

}  // namespace kvasir
