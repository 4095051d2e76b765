// Closes clients that exceed client-output-buffer-limit or maxmemory-clients.
#pragma once

#include "state/core.h"

namespace kvasir {

class Engine;

class ClientLimits {
 public:
  explicit ClientLimits(Engine* engine);

  // True if the client is over its class's output limit. It is then closed, logged and counted.
  bool enforce_output_limit(Client& c);
  // Call when a client's memory use has changed in the middle of a turn. Updates the total for
  // maxmemory-clients before the next command.
  void client_changed(Client& c) {
    if (core_.settings.maxmemory_clients != 0 && !c.flags.close_asap) core_.client_memory.update(c);
  }
  // Closes the largest clients until the rest are within maxmemory-clients.
  void evict_clients();

 private:
  Engine& engine_;
  Core& core_;
};

}  // namespace kvasir
