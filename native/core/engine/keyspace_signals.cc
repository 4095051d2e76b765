#include "engine/keyspace_signals.h"

#include "engine/engine.h"

namespace kvasir {

void KeyspaceSignals::key_modified(Database& db, Slice key, bool by_client) {
  Core& core = engine_.core;
  if (core.watched.clients() > 0) core.watched.key_modified(db, key);
  if (core.tracking.interested()) core.tracking.key_modified(key, by_client ? core.executing() : nullptr);
}

// "__keyspace@<db>__:<key>" tells the event, "__keyevent@<db>__:<event>" the key.
void KeyspaceSignals::notify(uint32_t, const char* event, Slice key, int db) {
  Core& core = engine_.core;
  if (core.pubsub.topics(TopicKind::kChannel) + core.pubsub.topics(TopicKind::kPattern) == 0) return;
  const Slice name(event);
  const auto publish = [&](const char* kind, Slice to, Slice what) {
    channel_.assign(kind).append(std::to_string(db)).append("__:").append(to.data, to.size);
    core.pubsub.publish(channel_, what, nullptr, false);
  };
  if (core.keyspace.interest_notify & kNotifyKeyspace) publish("__keyspace@", key, name);
  if (core.keyspace.interest_notify & kNotifyKeyevent) publish("__keyevent@", name, key);
}

void KeyspaceSignals::key_ready(Database& db, Slice key, Type type) {
  engine_.core.waiting.key_ready(db.id(), key, type);
}

void KeyspaceSignals::key_gone(Database& db, Slice key) { engine_.core.waiting.key_gone(db.id(), key); }

void KeyspaceSignals::flushed(int db) {
  Core& core = engine_.core;
  if (core.keyspace.clustered()) engine_.background.report_flush();
  if (core.tracking.interested()) core.tracking.flushed();
  if (core.watched.clients() > 0) core.watched.flushed(db);
  for (int i = 0; i < core.keyspace.databases(); i++) {
    if ((db >= 0 && i != db) || core.waiting.keys_on_gone() == 0) continue;
    for (const std::string& name : core.waiting.keys_in(i)) {
      if (core.keyspace.db(i).find(core.keyspace.ref(name))) core.waiting.key_gone(i, name);
    }
  }
}

void KeyspaceSignals::swapping(int a, int b) {
  Core& core = engine_.core;
  if (core.watched.clients() == 0) return;
  core.watched.flushed(a, b);
  core.watched.flushed(b, a);
}

void KeyspaceSignals::swapped(int a, int b) {
  Core& core = engine_.core;
  for (const int i : {a, b}) {
    for (const std::string& name : core.waiting.keys_in(i)) {
      const Entry* e = core.keyspace.db(i).find(core.keyspace.ref(name));
      if (e != nullptr) {
        core.waiting.key_ready(i, name, e->type());
      } else {
        core.waiting.key_gone(i, name);
      }
    }
  }
}

void KeyspaceSignals::propagate_delete(Database& db, Slice key, bool lazy) {
  engine_.propagator.record_delete(db.id(), key, lazy);
}

void KeyspaceSignals::propagate_field_delete(Database& db, Slice key, std::span<const Slice> fields,
                                             bool key_gone, bool lazy) {
  engine_.propagator.record_field_delete(db.id(), key, fields, key_gone, lazy);
}

void KeyspaceSignals::expiry_took(int64_t us) { engine_.latency_sample("expire-del", us); }

}  // namespace kvasir
