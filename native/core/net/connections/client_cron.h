// Periodic work on clients: timeouts, output limits and buffer sizes.
#pragma once

#include <cstdint>

#include "engine/memory/client_limits.h"
#include "net/connections/connection_table.h"
#include "net/threads/io_threads.h"
#include "state/core.h"

namespace kvasir {

class ClientCron {
 public:
  struct Parts {
    ClientLimits& client_limits;
    Core& core;
  };

  ClientCron(const Parts& parts, ConnectionTable* connections, IoThreads* io_threads)
      : parts_(parts), connections_(*connections), io_threads_(*io_threads) {}
  // Called `hz` times a second; visits each client about once a second.
  void run(int64_t hz);

 private:
  bool close_if_timed_out(Connection& c);

  const Parts parts_;
  ConnectionTable& connections_;
  IoThreads& io_threads_;
  uint64_t cursor_ = 0;  // id of the client visited last
};

}  // namespace kvasir
