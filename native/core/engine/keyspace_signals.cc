#include "engine/keyspace_signals.h"

#include "engine/background.h"
#include "engine/replication/propagator.h"
#include "engine/stats/commandlog.h"
#include "state/core.h"

namespace kvasir {

// "__keyspace@<db>__:<key>" carries the event name, and "__keyevent@<db>__:<event>" the key.
void KeyspaceSignals::notify(uint32_t, const char* event, Slice key, int db) {
  if (core_.pubsub.topics(TopicKind::kChannel) + core_.pubsub.topics(TopicKind::kPattern) == 0) return;
  const Slice name(event);
  const auto publish = [&](const char* kind, Slice to, Slice what) {
    channel_.assign(kind).append(std::to_string(db)).append("__:").append(to.data, to.size);
    core_.pubsub.publish(channel_, what, nullptr, false);
  };
  if (core_.keyspace.interest_notify & kNotifyKeyspace) publish("__keyspace@", key, name);
  if (core_.keyspace.interest_notify & kNotifyKeyevent) publish("__keyevent@", name, key);
}

void KeyspaceSignals::flushed(int db) {
  // Flushing an empty database takes nothing from a slot migration.
  if (db >= 0 && core_.keyspace.db(db).all_keys() == 0) return;
  if (core_.keyspace.clustered()) parts_.background.report_flush();
}

void KeyspaceSignals::propagate_delete(Database& db, Slice key, bool lazy) {
  parts_.propagator.record_delete(db.id(), key, lazy);
}

void KeyspaceSignals::propagate_field_delete(Database& db, Slice key, std::span<const Slice> fields,
                                             bool key_gone, bool lazy) {
  parts_.propagator.record_field_delete(db.id(), key, fields, key_gone, lazy);
}

void KeyspaceSignals::record_expiry_latency(int64_t us) { parts_.latency.sample("expire-del", us); }

}  // namespace kvasir
