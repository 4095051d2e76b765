// Subscriptions to channels, patterns and sharded channels.
//
// A topic is one such name with its subscribers. A client stores its topics and its index in each topic's
// list, so the cost of subscribing, unsubscribing and disconnecting does not depend on the number of other
// subscribers. Invariant: topic->clients[i] == c exactly if c's subscriptions of that kind map the topic to
// i; a topic without subscribers does not exist.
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
  explicit PubSub(Pushes* pushes) : pushes_(pushes) {}

  // False: nothing changed.
  bool subscribe(Client* c, TopicKind kind, Slice name);
  bool unsubscribe(Client* c, TopicKind kind, Slice name);
  // Ends all of a client's subscriptions without notifying it.
  void forget(Client* c);

  // Ends the subscriptions to sharded channels for which leaves(name) is true, and notifies the subscribers.
  void leave_shard_channels(const std::function<bool(Slice)>& leaves);

  // Sends to the subscribers of the channel and, unless it is sharded, of matching patterns. buf: the buffer
  // that holds the message, or nullptr. Returns the number of deliveries.
  size_t publish(Slice channel, Slice message, StrBuf* buf, bool sharded);

  [[nodiscard]] size_t subscribers(TopicKind kind, Slice name) const {
    const Topic* const t = find(kind, name);
    return t == nullptr ? 0 : t->clients.size();
  }
  // Clients with at least one subscription.
  [[nodiscard]] size_t clients() const { return clients_; }
  [[nodiscard]] size_t topics(TopicKind kind) const { return table(kind).size(); }
  template <class F>
  void each_name(TopicKind kind, F f) const {
    for (const auto& t : table(kind)) f(Slice(t->name));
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
  [[nodiscard]] const Table& table(TopicKind kind) const { return tables_[static_cast<size_t>(kind)]; }
  [[nodiscard]] Topic* find(TopicKind kind, Slice name) const;
  void remove(Client* c, TopicKind kind, Topic* t, size_t at);

  Pushes* pushes_;
  size_t clients_ = 0;
  std::array<Table, 3> tables_;  // by TopicKind
};

}  // namespace kvasir
