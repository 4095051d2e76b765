// Subscriptions to channels, patterns and sharded channels.
//
// A topic is one such name with its subscribers. A client stores its topics and its index in each topic's
// list, so the cost of subscribing, unsubscribing and disconnecting does not depend on the number of other
// subscribers. Invariant: topic->clients[i] == c exactly if c's subscriptions of that kind map the topic to
// i; a topic without subscribers does not exist.
//
// Each whole database has its own topics, and all other databases share theirs. A client's topics are those
// of its database, so a subscriber may select only a database that has the same (may_enter()).
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <unordered_map>
#include <unordered_set>
#include <vector>

#include "base/hashing/hash.h"
#include "base/hashing/whole_databases.h"
#include "base/strings/slice.h"
#include "state/messaging/push.h"

namespace kvasir {

struct Client;

enum class TopicKind : uint8_t { kChannel, kPattern, kShardChannel };

struct Topic {
  std::string name;
  std::vector<Client*> clients;
};

// One client's subscriptions.
struct Subscriptions {
  std::array<std::unordered_map<Topic*, size_t>, 3> topics;  // by TopicKind
  size_t name_bytes = 0;                                     // every subscriber is charged for a whole name
  [[nodiscard]] const std::unordered_map<Topic*, size_t>& of(TopicKind kind) const {
    return topics[static_cast<size_t>(kind)];
  }
  // The count in subscribe and unsubscribe replies: channels and patterns together, sharded channels
  // separately.
  [[nodiscard]] size_t counted_with(TopicKind kind) const {
    if (kind == TopicKind::kShardChannel) return of(kind).size();
    return of(TopicKind::kChannel).size() + of(TopicKind::kPattern).size();
  }
  [[nodiscard]] size_t total() const { return topics[0].size() + topics[1].size() + topics[2].size(); }
  [[nodiscard]] size_t memory() const;
};

class PubSub {
 public:
  // As a database: any of those that are not whole.
  static constexpr int kShared = -1;
  static constexpr const char* kOtherChannelsError =
      "ERR A subscriber cannot change into or out of a whole database. Unsubscribe first";

  PubSub(Pushes* pushes, const WholeDatabases* whole) : pushes_(pushes), whole_(*whole) {}

  [[nodiscard]] bool may_enter(const Client& c, int db) const;

  // False: nothing changed.
  bool subscribe(Client* c, TopicKind kind, Slice name);
  bool unsubscribe(Client* c, TopicKind kind, Slice name);
  // Ends all of a client's subscriptions without notifying it.
  void forget(Client* c);

  // Ends the subscriptions to the shared sharded channels for which leaves(name) is true, and notifies the
  // subscribers.
  void leave_shard_channels(const std::function<bool(Slice)>& leaves);

  // Sends to the subscribers of the channel and, unless it is sharded, of matching patterns. buf: the buffer
  // that holds the message, or nullptr. Returns the number of deliveries.
  size_t publish(int db, Slice channel, Slice message, StrBuf* buf, bool sharded);
  size_t publish_in_all_databases(Slice channel, Slice message);

  [[nodiscard]] size_t subscribers(int db, TopicKind kind, Slice name) const {
    const Topic* const t = find(db, kind, name);
    return t == nullptr ? 0 : t->clients.size();
  }
  // Clients with at least one subscription.
  [[nodiscard]] size_t clients() const { return clients_; }
  [[nodiscard]] size_t topics(int db, TopicKind kind) const { return table(db, kind).size(); }
  [[nodiscard]] size_t all_topics(TopicKind kind) const;
  template <class F>
  void each_name(int db, TopicKind kind, F f) const {
    for (const auto& t : table(db, kind)) f(Slice(t->name));
  }

 private:
  struct NameHash {
    using is_transparent = void;
    size_t operator()(Slice s) const { return hash_bytes(s); }
    size_t operator()(const std::unique_ptr<Topic>& t) const { return hash_bytes(Slice(t->name)); }
  };
  struct NameEqual {
    using is_transparent = void;
    static Slice name(Slice s) { return s; }
    static Slice name(const std::unique_ptr<Topic>& t) { return t->name; }
    template <class A, class B>
    bool operator()(const A& a, const B& b) const {
      return name(a) == name(b);
    }
  };
  using Table = std::unordered_set<std::unique_ptr<Topic>, NameHash, NameEqual>;
  using Tables = std::array<Table, 3>;  // by TopicKind

  [[nodiscard]] bool is_whole(int db) const { return db != kShared && whole_.contains(db); }
  [[nodiscard]] const Table& table(int db, TopicKind kind) const {
    return (is_whole(db) ? tables_of_whole(db) : shared_)[static_cast<size_t>(kind)];
  }
  [[nodiscard]] const Tables& tables_of_whole(int db) const;
  Table& table_to_change(int db, TopicKind kind);
  [[nodiscard]] Topic* find(int db, TopicKind kind, Slice name) const;
  void remove(Client* c, TopicKind kind, Topic* t, size_t at);

  Pushes* pushes_;
  const WholeDatabases& whole_;
  size_t clients_ = 0;
  Tables shared_;
  std::unordered_map<int, Tables> by_database_;  // of the whole databases that have had a subscriber
};

}  // namespace kvasir
