// V8 forbids JavaScript inside an interrupt, so the events and log lines that arise there wait in a queue.
// The queue belongs to the thread: its servers share an epoll set, and one's poll reaches the others'
// sockets.
#pragma once

#include "state/core.h"

namespace kvasir {

// Marks this thread as being inside an interrupt.
class InterruptScope {
 public:
  InterruptScope();
  ~InterruptScope();
  InterruptScope(const InterruptScope&) = delete;
  InterruptScope& operator=(const InterruptScope&) = delete;
};

[[nodiscard]] bool in_v8_interrupt();

// Log lines and entries of ACL LOG are dropped while 1,000 calls wait.
void defer_log(Hooks* server, LogLevel level, Slice message);
void defer_event(Hooks* server, const Event& event);

// Makes the waiting calls, in order.
void run_deferred_calls();
void drop_deferred_calls(const Hooks* server);

}  // namespace kvasir
