// The state of the event loop. Only the Reactor changes it; its parts hold a const reference.
#pragma once

#include <cstdint>

namespace kvasir {

struct TurnState {
  uint64_t number = 1;
  bool running = false;  // true during a turn; work queued outside a turn must wake the poller
  bool halted = false;   // see Reactor::halt()
};

}  // namespace kvasir
