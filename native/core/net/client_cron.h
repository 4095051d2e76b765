// Periodic work on clients: timeouts, output limits and buffer sizes.
#pragma once

#include <cstdint>

#include "net/connection_table.h"

namespace kvasir {

class ClientCron {
 public:
  ClientCron(Engine* engine, ConnectionTable* connections) : engine_(engine), connections_(*connections) {}
  // Called `hz` times a second; visits each client about once a second.
  void run(int64_t hz);

 private:
  bool close_if_timed_out(Connection& c);

  Engine* engine_;
  ConnectionTable& connections_;
  uint64_t cursor_ = 0;  // id of the client visited last
};

}  // namespace kvasir
