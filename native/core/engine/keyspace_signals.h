// Passes changes of the keyspace on to WATCH, tracking, blocked clients, subscribers and the propagator.
#pragma once

#include <span>
#include <string>

#include "keyspace/keyspace.h"

namespace kvasir {

class Engine;

class KeyspaceSignals final : public Signals {
 public:
  explicit KeyspaceSignals(Engine* engine) : engine_(*engine) {}

  void key_modified(Database& db, Slice key, bool by_client) override;
  void notify(uint32_t klass, const char* event, Slice key, int db) override;
  void propagate_delete(Database& db, Slice key, bool lazy) override;
  void expiry_took(int64_t us) override;
  void propagate_field_delete(Database& db, Slice key, std::span<const Slice> fields, bool key_gone,
                              bool lazy) override;
  void flushed(int db) override;
  void swapping(int a, int b) override;
  void swapped(int a, int b) override;
  void key_ready(Database& db, Slice key, Type type) override;
  void key_gone(Database& db, Slice key) override;

 private:
  Engine& engine_;
  std::string channel_;  // of a keyspace notification
};

}  // namespace kvasir
