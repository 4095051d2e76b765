// Closes clients that exceed client-output-buffer-limit or maxmemory-clients.
//
// Output is checked while it is written, but a client is not closed in the middle of a command: the handler
// may be using the client's state, and a transaction must run to its end. So admit_output() only marks the
// client, and enforce_output_limit() closes it when the command has ended.
#pragma once

#include "state/core.h"

namespace kvasir {

class ReplicationThrottle;
class SlotExports;

class ClientLimits {
 public:
  struct Parts {
    SlotExports& exports;
    ReplicationThrottle& throttle;
  };

  ClientLimits(Core* core, const Parts& parts);

  // The Reply::Limit of a connection. It neither closes the client nor enters JavaScript.
  bool admit_output(Client& c, size_t bytes);
  // True if the client is over its class's output limit, or has lost output. It is then closed, logged and
  // counted.
  bool enforce_output_limit(Client& c);
  // Call when a client's memory use has changed in the middle of a turn. Updates the total for
  // maxmemory-clients before the next command.
  void client_changed(Client& c) {
    if (core_.settings.maxmemory_clients != 0 && !c.flags.close_asap) core_.client_memory.update(c);
  }
  // Closes the largest clients until the rest are within maxmemory-clients.
  void evict_clients();

 private:
  [[nodiscard]] OutputLimit limit_of(const Client& c) const;
  bool is_over_output_limit(Client& c);
  void evict(Client& c);

  Core& core_;
  const Parts parts_;
};

}  // namespace kvasir
