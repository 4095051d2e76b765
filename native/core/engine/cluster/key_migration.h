// Isolates the MIGRATE in flight from other requests, and commits it. See state/cluster/migrate.h.
//
// Expiry and eviction may remove a key in flight. Requests for that key still wait, and the target has
// already been sent the key's expiry times.
#pragma once

#include "state/core.h"

namespace kvasir {

class Core;
class Propagator;
class ReplicationLog;
class SlotExports;
class Waits;

// Both functions require a MIGRATE in flight. This one returns whether the request could touch the migrating
// keys.
bool waits_for_migration(const Core& core, const Client& c, const Pending& p);
// Commits or aborts the MIGRATE when it is ready to end. True: postponed requests may run.
bool finish_migration(Core& core, const SlotExports& exports, const ReplicationLog& stream,
                      Propagator& propagator, Waits& waits);

}  // namespace kvasir
