// Implements src/native/testing.ts.
#include "generated.h"
#include "search/index/catalog.h"

namespace kvasir::js {

namespace {

// Neither a replication link nor the connection of call(), which has no user.
bool is_application(const Client& c) {
  return c.user != nullptr && c.client_class() != ClientClass::kReplica &&
         c.client_class() != ClientClass::kPrimary;
}

}  // namespace

void TestingBinding::set_clock(bool date_fixed, int64_t unix_ms, int64_t skip_ms, bool stopped) {
  core.update_clock();
  const int64_t before_s = core.elapsed_ms() / 1000;
  core.clock.set(date_fixed, stopped, unix_ms, skip_ms, core.mono_ms);
  // Connections and cursors note their times on the system's clock, so they are made older instead.
  const int64_t skip_s = core.elapsed_ms() / 1000 - before_s;
  reactor.connections().for_each([&](Connection& c) {
    if (!is_application(c) || c.handshaking) return;
    c.created_ms -= skip_s * 1000;
    c.last_interaction_s -= skip_s;
  });
  for (auto& [id, cursor] : core.search->cursors)
    cursor.expires_us -= std::min(cursor.expires_us, static_cast<uint64_t>(skip_ms) * 1000);
  core.search->cron();
  core.update_clock();
  engine.background.expire_all_due();
}

void TestingBinding::set_frozen(bool frozen) {
  reactor.poller().set_frozen(frozen);
  if (kept.bus != nullptr) kept.bus->set_frozen(frozen);
}

bool TestingBinding::has_clients() {
  return std::any_of(core.clients.begin(), core.clients.end(),
                     [](const auto& one) { return is_application(*one.second); });
}

Number TestingBinding::activity() { return core.counters.connections_received + core.counters.net_input; }

std::vector<Subscription> TestingBinding::subscriptions() {
  std::vector<Subscription> all;
  for (const auto& [id, c] : core.clients) {
    if (c->subscriptions == nullptr) continue;
    for (const TopicKind kind : {TopicKind::kChannel, TopicKind::kPattern, TopicKind::kShardChannel}) {
      for (const auto& [topic, at] : c->subscriptions->of(kind))
        all.push_back({.client = id, .kind = static_cast<int>(kind), .name = topic->name});
    }
  }
  return all;
}

void TestingBinding::set_subscriptions(const std::vector<Subscription>& subscriptions) {
  // flags.pubsub stays as it is, because the client still expects the replies of subscriber mode.
  for (const auto& [id, c] : core.clients) core.pubsub.forget(c);
  for (const Subscription& one : subscriptions) {
    CHECK(one.kind >= 0 && one.kind <= static_cast<int>(TopicKind::kShardChannel));
    const auto it = core.clients.find(one.client);
    if (it != core.clients.end() && it->second->flags.pubsub)
      core.pubsub.subscribe(it->second, static_cast<TopicKind>(one.kind), one.name);
  }
}

void TestingBinding::rewind_stream_followers(bool keep) {
  core.stream_followers.rewind([&](uint64_t client_id) { return keep && core.clients.contains(client_id); });
}

void TestingBinding::unpause() {
  core.pauses.end(PauseReason::kClient);
  core.update_pauses();
}

}  // namespace kvasir::js
