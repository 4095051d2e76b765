// The rules for a client of a whole database's port (`database-ports`), which sees a standalone server with
// that one database. net/routing/router.h brings such clients here, and state/clients/auth.h logs them in.
#pragma once

#include <string>

#include "state/core.h"

namespace kvasir {

class Waits;

// Whether this server answers the clients of the whole database. One that is in no group or cluster always
// does.
bool serves_database(const Core& core, int db);

// Turns FLUSHALL into FLUSHDB, and SELECT 0 into a SELECT of the client's database. Call before any check.
void confine_request(const Core& core, Client& c, Pending* p);
// The error for a well-formed request that reaches beyond the client's database, or "".
std::string database_port_refusal(const Client& c, const Pending& p);

// Call when the map has changed, before any waiting client is answered. Closes the clients of ports whose
// database this server no longer serves, and in a cluster also that database's other subscribers. They find
// the next owner only by connecting again.
void dismiss_clients_of_lost_databases(Core& core, Waits& waits);

}  // namespace kvasir
