// Passes keyspace events on to subscribers, and deletions by expiry to the propagator.
#pragma once

#include <span>
#include <string>

#include "keyspace/keyspace.h"

namespace kvasir {

class Engine;

class KeyspaceSignals final : public Signals {
 public:
  explicit KeyspaceSignals(Engine* engine) : engine_(*engine) {}

  void notify(uint32_t klass, const char* event, Slice key, int db) override;
  void propagate_delete(Database& db, Slice key, bool lazy) override;
  void record_expiry_latency(int64_t us) override;
  void propagate_field_delete(Database& db, Slice key, std::span<const Slice> fields, bool key_gone,
                              bool lazy) override;
  void flushed(int db) override;

 private:
  Engine& engine_;
  std::string channel_;  // buffer for a notification's channel name
};

}  // namespace kvasir
