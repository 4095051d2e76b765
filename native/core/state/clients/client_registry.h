// The indexes of Core that point to clients: blocked clients, WAIT, WATCH, Pub/Sub, tracking and MONITOR.
#pragma once

namespace kvasir {

class Core;
struct Client;

// Removes the client from all of these indexes. Idempotent. It is called when a client is closed and again
// before the client is freed, because a client that is closed during its own command may register again
// before that command ends.
void unregister_client(Core& core, Client& c);

// Aborts unless the indexes hold only open clients and the memory sums equal the clients' accounts. It takes
// linear time, and requires that no closed client is waiting to be freed.
void verify_clients(const Core& core);
// Tells the slot migration that uses the client, if any, why the client is about to be closed.
void report_close_reason(Core& core, const Client& c, const char* reason);

}  // namespace kvasir
