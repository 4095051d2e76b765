// Cluster mode: which requests are served here, and where the others are sent. See
// state/cluster/cluster_map.h.
#pragma once

#include <span>
#include <string>

#include "state/core.h"

namespace kvasir {

class Core;
class Scripts;
class SlotSweeper;
class Waits;

// The database in which a request will run, now or in its transaction.
inline int database_of(const Client& c, const Command& command) {
  return c.transaction == nullptr || command.has(Trait::kSkipsQueue) ? c.db : c.transaction->db;
}
// The slot of a request's keys, or for EXEC of its transaction's. Negative: no keys, or keys in several
// slots. In a whole database, a command on channels or indexes has the slot of that database.
int slot_of_request(const Core& core, const Client& c, const Pending& p);
// The same for a well-formed command that has not been looked up; -1 if there is no single slot.
int slot_of_command(const Core& core, int db, std::span<const Slice> argv);
// Whether the cluster is up as far as the database is concerned. A whole one needs only its own shard.
bool is_up_for(const Core& core, int db);
// The MOVED, ASK or other error of a request that is not served here. Empty if it is.
std::string redirect_error(Core& core, const Scripts& scripts, const Client& c, const Pending& p);
// Installs a new view of the cluster, and redirects the clients that wait or subscribe in slots served
// elsewhere.
void apply_cluster_state(Core& core, Waits& waits, SlotSweeper& sweeper, ClusterMap::State state);

}  // namespace kvasir
