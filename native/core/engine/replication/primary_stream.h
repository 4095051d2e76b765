// On a replica: passes the primary's commands on to the replication log, and so to the AOF and chained
// replicas, and acknowledges them. The parser accepts only RESP arrays from a primary, so re-encoding a
// command reproduces the primary's bytes, and the replication offsets match.
#pragma once

#include <cstdint>
#include <string>

#include "state/core.h"

namespace kvasir {

class Committer;
class DiskLog;
class Propagator;
class ReplicationLog;

class PrimaryStream {
 public:
  struct Parts {
    Committer& committer;
    DiskLog& disk;
    Propagator& propagator;
    ReplicationLog& stream;
  };

  PrimaryStream(Core* core, const Parts& parts);

  // Called before each command of the primary. Returns false for a write to a database that this server
  // lacks. The link is then closed, and only a full sync can restore it.
  bool admit(Client& primary, const Pending& p);
  // Whether the AOF gets the effects of the admitted command or transaction, as it does for a client's,
  // because the primary's own words would not replay with the same result.
  [[nodiscard]] bool logs_effects() const { return logs_effects_; }
  // A command of the primary has returned an error. changed: a part of it has succeeded.
  void failed(const Pending& p, bool changed);
  // A command of the primary has been executed, queued or refused. A transaction is passed on when it is
  // complete. db_before: the database that the primary had selected when the command arrived.
  void applied(const Client& primary, const Pending& p, int db_before, bool changed);
  // Sends REPLCONF ACK.
  void acknowledge();
  // The primary's connection has gone. Drops its incomplete transaction.
  void reset();
  // Bytes that were received and are not applied yet. The primary must be connected.
  [[nodiscard]] uint64_t unapplied_bytes() const {
    CHECK(core_.replication.primary != nullptr);
    return core_.replication.primary->unexecuted_bytes() + transaction_.size();
  }

 private:
  Core& core_;
  const Parts parts_;
  std::string transaction_;  // encoded, from MULTI on
  bool logs_effects_ = false;
};

}  // namespace kvasir
