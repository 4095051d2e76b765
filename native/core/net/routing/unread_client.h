// An accepted socket from which nothing has been read, so that it can still go to any server.
#pragma once

#include <cstdint>

#include "net/routing/routed_port.h"
#include "net/sockets/socket.h"

namespace kvasir {

struct UnreadClient {
  Socket socket;
  RoutedPort port;
  bool loopback = false;     // its address
  uint64_t deadline_us = 0;  // it is refused if it is still waiting at this mono_us()
};

// The shortest wait after which a client is taken to have timed out. A CPU quota stops a process for less.
constexpr uint32_t kMinClientTimeoutMs = 250;

// Whether the client has closed so long after its last input that it has waited in vain. A client that only
// closes its sending half, or that wants no replies, sends its FIN right after its requests.
bool has_timed_out(const Socket& socket);
// How long ago the client has closed. The kernel keeps no time of a reset, which thus counts as 0.
uint32_t ms_since_close(const Socket& socket);

}  // namespace kvasir
