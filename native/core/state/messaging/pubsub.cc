#include "state/messaging/pubsub.h"

#include "base/strings/glob.h"
#include "state/clients/client.h"

namespace kvasir {

namespace {

constexpr TopicKind kKinds[] = {TopicKind::kChannel, TopicKind::kPattern, TopicKind::kShardChannel};

// Sends one message to the subscribers of a topic; encode(client) makes its frame, once per protocol.
template <class Encode>
size_t send_all(Pushes* pushes, const Topic& topic, Encode encode) {
  PushFrame frames[2];
  for (Client* c : topic.clients) {
    if (!Pushes::receives(*c)) continue;
    PushFrame& f = frames[c->reply.resp - 2];
    if (f.empty()) f = encode(*c);
    pushes->send(*c, f);
  }
  return topic.clients.size();
}

}  // namespace

size_t Subscriptions::memory() const {
  constexpr size_t kNode = sizeof(Topic*) + sizeof(size_t) + 2 * sizeof(void*);
  size_t n = sizeof *this + name_bytes;
  for (const auto& t : topics) n += t.size() * kNode + t.bucket_count() * sizeof(void*);
  return n;
}

const PubSub::Tables& PubSub::tables_of_whole(int db) const {
  static const Tables kNone;
  const auto it = by_database_.find(db);
  return it == by_database_.end() ? kNone : it->second;
}

PubSub::Table& PubSub::table_to_change(int db, TopicKind kind) {
  return (is_whole(db) ? by_database_[db] : shared_)[static_cast<size_t>(kind)];
}

Topic* PubSub::find(int db, TopicKind kind, Slice name) const {
  const Table& topics = table(db, kind);
  const auto it = topics.find(name);
  return it == topics.end() ? nullptr : it->get();
}

size_t PubSub::all_topics(TopicKind kind) const {
  size_t count = topics(kShared, kind);
  for (const auto& [db, tables] : by_database_) count += tables[static_cast<size_t>(kind)].size();
  return count;
}

bool PubSub::may_enter(const Client& c, int db) const {
  return !c.flags.pubsub || db == c.db || (!is_whole(db) && !is_whole(c.db));
}

bool PubSub::subscribe(Client* c, TopicKind kind, Slice name) {
  if (c->subscriptions == nullptr) c->subscriptions = std::make_unique<Subscriptions>();
  Topic* t = find(c->db, kind, name);
  if (t == nullptr) {
    auto fresh = std::make_unique<Topic>();
    fresh->name = name.str();
    t = fresh.get();
    table_to_change(c->db, kind).insert(std::move(fresh));
  }
  if (!c->subscriptions->topics[static_cast<size_t>(kind)].emplace(t, t->clients.size()).second) return false;
  t->clients.push_back(c);
  c->subscriptions->name_bytes += name.size;
  if (c->subscriptions->total() == 1) clients_++;
  return true;
}

bool PubSub::unsubscribe(Client* c, TopicKind kind, Slice name) {
  Topic* const t = find(c->db, kind, name);
  if (t == nullptr || c->subscriptions == nullptr) return false;
  auto& subscribed = c->subscriptions->topics[static_cast<size_t>(kind)];
  const auto it = subscribed.find(t);
  if (it == subscribed.end()) return false;
  const size_t at = it->second;
  subscribed.erase(it);
  c->subscriptions->name_bytes -= name.size;
  if (c->subscriptions->total() == 0) clients_--;
  remove(c, kind, t, at);
  return true;
}

// Moves the last subscriber into the vacated position.
void PubSub::remove(Client* c, TopicKind kind, Topic* t, size_t at) {
  Client* const last = t->clients.back();
  t->clients.pop_back();
  if (last != c) {
    t->clients[at] = last;
    last->subscriptions->topics[static_cast<size_t>(kind)][t] = at;
  } else if (t->clients.empty()) {
    Table& table = table_to_change(c->db, kind);
    table.erase(table.find(Slice(t->name)));
  }
}

void PubSub::forget(Client* c) {
  if (c->subscriptions == nullptr) return;
  for (const TopicKind kind : kKinds) {
    for (const auto& [topic, at] : c->subscriptions->of(kind)) remove(c, kind, topic, at);
  }
  if (c->subscriptions->total() > 0) clients_--;
  c->subscriptions.reset();
}

void PubSub::leave_shard_channels(const std::function<bool(Slice)>& leaves) {
  std::vector<std::pair<std::string, std::vector<Client*>>> left;
  for (const auto& t : table(kShared, TopicKind::kShardChannel)) {
    if (leaves(t->name)) left.emplace_back(t->name, t->clients);
  }
  for (const auto& [name, clients] : left) {
    for (Client* c : clients) {
      unsubscribe(c, TopicKind::kShardChannel, name);
      std::string head;
      Pushes::encode_bulks(&head, c->reply.resp, 3, {{"sunsubscribe", 12}, name});
      const size_t still = c->subscriptions->counted_with(TopicKind::kShardChannel);
      const std::string text = ':' + std::to_string(still) + "\r\n";
      PushBody count(text, nullptr);
      pushes_->send(*c, pushes_->frame(*c, head, count));
      if (c->subscriptions->total() == 0) c->flags.pubsub = false;
    }
  }
}

size_t PubSub::publish(int db, Slice channel, Slice message, StrBuf* buf, bool sharded) {
  PushBody body(message, buf);
  size_t receivers = 0;
  const Slice kind = sharded ? Slice("smessage", 8) : Slice("message", 7);
  if (const Topic* const t = find(db, sharded ? TopicKind::kShardChannel : TopicKind::kChannel, channel)) {
    receivers +=
        send_all(pushes_, *t, [&](const Client& c) { return pushes_->message(c, {kind, channel}, body); });
  }
  if (sharded) return receivers;
  for (const auto& t : table(db, TopicKind::kPattern)) {
    if (!glob_match(t->name, channel)) continue;
    receivers += send_all(pushes_, *t, [&](const Client& c) {
      return pushes_->message(c, {{"pmessage", 8}, t->name, channel}, body);
    });
  }
  return receivers;
}

size_t PubSub::publish_in_all_databases(Slice channel, Slice message) {
  size_t receivers = publish(kShared, channel, message, nullptr, false);
  for (const auto& [db, tables] : by_database_) receivers += publish(db, channel, message, nullptr, false);
  return receivers;
}

}  // namespace kvasir
