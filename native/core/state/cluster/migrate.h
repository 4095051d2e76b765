// MIGRATE moves keys to another server with RESTORE. To clients it is atomic.
//
//   commands/generic/migrate.cc      serializes the keys into a KeyMigration
//   net/outbound/migrate_links.cc    sends it and collects the replies
//   engine/cluster/key_migration.cc  postpones requests that could touch these keys, then deletes them
//
// At most one migration is in flight (Core::migration). It continues even if its client disconnects, because
// a key that the target has accepted must leave the source. Inside EXEC or a script, MIGRATE blocks the
// server instead, as in Valkey.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <unordered_set>
#include <vector>

#include "keyspace/keyspace.h"

namespace kvasir {

struct KeyMigration {
  // The request.
  std::string host;
  int64_t port = 0, target_db = 0;
  bool tls = false, copy = false;
  int64_t timeout_ms = 0;         // the longest time without progress
  std::vector<std::string> auth;  // [user,] password
  int source_db = 0;
  std::vector<std::string> keys;
  std::string commands;  // one RESTORE for each key

  // The result.
  bool done = false;
  std::vector<bool> accepted;  // for each key that has a reply
  std::string error;           // the first error, as an error reply

  // Set only if other clients run during the transfer, which they do not inside EXEC or a script.
  std::unordered_set<std::string_view> locked;  // views of `keys`
  uint64_t client_id = 0;
  bool on_replica = false;  // the server's role at the start
};

class MigrateTransport {
 public:
  virtual ~MigrateTransport() = default;
  // Starts the transfer, which may be done at once. The migration must live until it is done.
  virtual void start(KeyMigration* migration) = 0;
  // Blocks until the transfer is done.
  virtual void wait() = 0;
  // Ends a transfer that is not done.
  virtual void cancel() = 0;
};

}  // namespace kvasir
