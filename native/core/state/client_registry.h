// The indexes of Core that point to clients: blocked clients, WAIT, WATCH, Pub/Sub, tracking and MONITOR.
#pragma once

namespace kvasir {

class Core;
struct Client;

// Removes the client from those indexes. It is idempotent, and runs both when a client is closed and before
// it is freed: a client that is closed during its own command may register again in the rest of it.
void unregister_client(Core& core, Client& c);

// Aborts unless the indexes hold only open clients and the memory sums equal the clients' accounts. It takes
// linear time, and requires that no closed client is waiting to be freed.
void verify_clients(const Core& core);

}  // namespace kvasir
