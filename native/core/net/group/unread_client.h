// An accepted socket from which nothing has been read, so that it can still go to any server.
#pragma once

#include <cstdint>

#include "net/sockets/socket.h"

namespace kvasir {

struct UnreadClient {
  Socket socket;
  bool loopback = false;     // its address
  uint64_t deadline_us = 0;  // it is refused if it is still waiting at this mono_us()
};

// Whether the client has closed its connection, or the sending half of it.
bool has_hung_up(const Socket& socket);

// Whether the client sent requests, waited in vain for them to be read, and then closed. It may have
// gone on through another node, and these requests would undo what it has written there. A client that only
// closes its sending half, or that wants no replies, sends its FIN right after its requests.
bool has_given_up(const Socket& socket);

}  // namespace kvasir
