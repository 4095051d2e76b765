// Connections beyond maxclients, so that clients cannot lock out the replicas that durable writes need.
// Admission lets them run only the replication handshake.
#pragma once

#include <vector>

#include "net/connections/connection.h"

namespace kvasir {

class ReplicaReserve {
 public:
  static constexpr size_t kConnections = 32;
  // A connection that has not become a replica by then is closed.
  static constexpr int64_t kHandshakeMs = 3000;

  void add(Connection& c);
  void remove(const Connection& c) { std::erase(connections_, &c); }
  [[nodiscard]] size_t size() const { return connections_.size(); }
  [[nodiscard]] bool is_full() const { return size() >= kConnections; }
  // The oldest connection that has sent no REPLCONF, or nullptr. It makes room for a new one.
  [[nodiscard]] Connection* oldest_unidentified() const;

 private:
  std::vector<Connection*> connections_;  // ConnectionTable::close() removes them
};

}  // namespace kvasir
