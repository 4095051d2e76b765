// Periodic work on clients: timeouts, output limits and buffer sizes.
#pragma once

#include <cstdint>

#include "net/connection_table.h"
#include "net/io_threads.h"

namespace kvasir {

class ClientCron {
 public:
  ClientCron(Engine* engine, ConnectionTable* connections, IoThreads* io_threads)
      : engine_(engine), connections_(*connections), io_threads_(*io_threads) {}
  // Called `hz` times a second; visits each client about once a second.
  void run(int64_t hz);

 private:
  bool close_if_timed_out(Connection& c);

  Engine* engine_;
  ConnectionTable& connections_;
  IoThreads& io_threads_;
  uint64_t cursor_ = 0;  // id of the client visited last
};

}  // namespace kvasir
