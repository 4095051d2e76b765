// A port whose clients belong to a node that may be another (router.h).
#pragma once

namespace kvasir {

struct RoutedPort {
  // `failover-port` and `failover-tls-port`, which lead to a group's primary and serve all databases.
  static constexpr int kAllDatabases = -1;

  int database = kAllDatabases;
  bool tls = false;

  [[nodiscard]] bool is_database_port() const { return database != kAllDatabases; }
};

}  // namespace kvasir
