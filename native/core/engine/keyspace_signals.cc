#include "engine/keyspace_signals.h"

#include "engine/engine.h"

namespace kvasir {

// "__keyspace@<db>__:<key>" carries the event name, and "__keyevent@<db>__:<event>" the key.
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

void KeyspaceSignals::flushed(int /*db*/) {
  if (engine_.core.keyspace.clustered()) engine_.background.report_flush();
}

void KeyspaceSignals::propagate_delete(Database& db, Slice key, bool lazy) {
  engine_.propagator.record_delete(db.id(), key, lazy);
}

void KeyspaceSignals::propagate_field_delete(Database& db, Slice key, std::span<const Slice> fields,
                                             bool key_gone, bool lazy) {
  engine_.propagator.record_field_delete(db.id(), key, fields, key_gone, lazy);
}

void KeyspaceSignals::record_expiry_latency(int64_t us) { engine_.latency_sample("expire-del", us); }

}  // namespace kvasir
