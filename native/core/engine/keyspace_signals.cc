#include "engine/keyspace_signals.h"

#include <algorithm>

#include "base/math/numbers.h"
#include "engine/background.h"
#include "engine/replication/propagator.h"
#include "engine/stats/commandlog.h"
#include "state/core.h"

namespace kvasir {

namespace {

// A larger buffer for messages is freed after use.
constexpr size_t kKeptMessageBytes = 64 * 1024;

// Appends "<length>:<bytes>".
void append_counted(std::string* out, Slice bytes) {
  char digits[kInt64Chars];
  out->append(digits, format_u64(digits, bytes.size)).append(1, ':').append(bytes.data, bytes.size);
}

}  // namespace

bool KeyspaceSignals::has_subscribers(int db) const {
  return core_.pubsub.topics(db, TopicKind::kChannel) + core_.pubsub.topics(db, TopicKind::kPattern) != 0;
}

void KeyspaceSignals::name_channel(Slice kind, int db, Slice name) {
  char digits[kInt64Chars];
  channel_.assign(kind.data, kind.size).append(digits, format_i64(digits, db));
  channel_.append("__:").append(name.data, name.size);
}

void KeyspaceSignals::publish(int db, Slice message) {
  core_.pubsub.publish(db, channel_, message, nullptr, false);
}

// "__keyspace@<db>__:<key>" carries the event name, and "__keyevent@<db>__:<event>" the key.
void KeyspaceSignals::notify(uint32_t, const char* event, Slice key, int db) {
  if (!has_subscribers(db)) return;
  const uint32_t flags = core_.keyspace.interest_notify;
  if ((flags & kNotifyKeyspace) != 0) {
    name_channel("__keyspace@", db, key);
    publish(db, event);
  }
  if ((flags & kNotifyKeyevent) != 0) {
    name_channel("__keyevent@", db, event);
    publish(db, key);
  }
}

// A command's fields share one message, as in Redis. Expired fields come in batches, whatever expired them.
void KeyspaceSignals::notify_fields(const char* event, Slice key, std::span<const Slice> fields, int db) {
  if (!has_subscribers(db)) return;
  const Slice name(event);
  const size_t batch = name == Slice("hexpired") ? Keyspace::kMaxFields : fields.size();
  for (size_t i = 0; i < fields.size(); i += batch)
    publish_fields(name, key, fields.subspan(i, std::min(batch, fields.size() - i)), db);
  if (message_.capacity() > kKeptMessageBytes) std::string().swap(message_);
}

// docs/reference/field-events.md has the four formats.
void KeyspaceSignals::publish_fields(Slice event, Slice key, std::span<const Slice> fields, int db) {
  const uint32_t flags = core_.keyspace.interest_notify;
  const auto publish_list = [&] {
    for (const Slice& field : fields) {
      append_counted(&message_, field);
      message_.push_back(',');
    }
    message_.pop_back();
    publish(db, message_);
  };
  if ((flags & kNotifySubkeyspace) != 0) {
    name_channel("__subkeyspace@", db, key);
    message_.assign(event.data, event.size).push_back('|');
    publish_list();
  }
  if ((flags & kNotifySubkeyevent) != 0) {
    name_channel("__subkeyevent@", db, event);
    message_.clear();
    append_counted(&message_, key);
    message_.push_back('|');
    publish_list();
  }
  // A newline separates the key from the field, so a key with a newline would be ambiguous.
  if ((flags & kNotifySubkeyspaceItem) != 0 && std::count(key.data, key.data + key.size, '\n') == 0) {
    name_channel("__subkeyspaceitem@", db, key);
    channel_.push_back('\n');
    const size_t prefix = channel_.size();
    for (const Slice& field : fields) {
      channel_.erase(prefix).append(field.data, field.size);
      publish(db, event);
    }
  }
  if ((flags & kNotifySubkeyspaceEvent) != 0) {
    name_channel("__subkeyspaceevent@", db, event);
    channel_.append(1, '|').append(key.data, key.size);
    message_.clear();
    publish_list();
  }
}

void KeyspaceSignals::flushed(int db) {
  if (core_.keyspace.clustered()) parts_.background.report_flush(db);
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
