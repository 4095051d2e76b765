// Passes keyspace events on to subscribers, and deletions by expiry to the propagator.
#pragma once

#include <span>
#include <string>

#include "keyspace/keyspace.h"

namespace kvasir {

class Background;
class Core;
class LatencyMonitor;
class Propagator;

class KeyspaceSignals final : public Signals {
 public:
  struct Parts {
    Background& background;
    LatencyMonitor& latency;
    Propagator& propagator;
  };

  KeyspaceSignals(Core* core, const Parts& parts) : core_(*core), parts_(parts) {}

  void notify(uint32_t klass, const char* event, Slice key, int db) override;
  void notify_fields(const char* event, Slice key, std::span<const Slice> fields, int db) override;
  void propagate_delete(Database& db, Slice key, bool lazy) override;
  void record_expiry_latency(int64_t us) override;
  void propagate_field_delete(Database& db, Slice key, std::span<const Slice> fields, bool key_gone,
                              bool lazy) override;
  void flushed(int db) override;

 private:
  [[nodiscard]] bool has_subscribers(int db) const;
  // Sets channel_ to "<kind><db>__:<name>".
  void name_channel(Slice kind, int db, Slice name);
  void publish(int db, Slice message);
  void publish_fields(Slice event, Slice key, std::span<const Slice> fields, int db);

  Core& core_;
  const Parts parts_;
  std::string channel_;  // buffer for a notification's channel name
  std::string message_;  // buffer for a message that lists fields
};

}  // namespace kvasir
