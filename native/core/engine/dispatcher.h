// Runs requests: admission, the handler inside an Execution, statistics, propagation, and then the clients
// that the request has unblocked.
#pragma once

#include <cstdint>

#include "state/core.h"

namespace kvasir {

class Admission;
class ClientLimits;
class CommandStats;
class PrimaryStream;
class Propagator;
class Scripts;
class Waits;

enum class Executed : uint8_t {
  kDone,       // a reply was written, or none is due
  kPostponed,  // the client is paused: keep the request and retry it
  kBlocked,    // the client waits: the request must be kept for Client::rerun()
};

class Dispatcher {
 public:
  struct Parts {
    Admission& admission;
    ClientLimits& client_limits;
    PrimaryStream& primary_stream;
    Propagator& propagator;
    Scripts& scripts;
    CommandStats& stats;
    Waits& waits;
  };

  Dispatcher(Core* core, const Parts& parts);

  // Looks the command up and hashes its first key.
  [[gnu::always_inline]] void prepare(Pending* p, const Command* hint) const {
    p->look_up(core_.table, hint);
    p->hash_first_key(core_.keyspace.clustered());
  }
  // Follows prepare() for a request from a file or another server; see json::find_logged().
  void prepare_logged(Pending* p) const;
  Executed execute(Client& c, Pending& p);
  // Call when the client's blocked request has been answered without running again.
  static void wait_ended(Client& c);
  // Runs a well-formed command from a file, without checks, statistics or propagation.
  void replay(Client& c, Pending& p);
  // Runs a well-formed command as part of the running execution, without admission.
  void run_nested(Client& c, Pending& p);
  // The running command is part of a transaction or script.
  [[nodiscard]] bool nested() const { return core_.execution != nullptr && core_.execution->depth > 0; }

 private:
  struct Result {
    Executed how;
    bool changed;  // Execution::changed
  };
  Result admit_and_dispatch(Client& c, Pending& p, Origin origin);
  // Runs a request from the primary or from the source of a slot import. An error means that this server's
  // data differs from the sender's.
  [[gnu::noinline]] Executed execute_replicated(Client& c, Pending& p);
  void queue(Client& c, Pending& p);
  // Runs a request in a new execution. Returns Execution::changed.
  bool run(Client& c, Pending& p, Origin origin, bool out_of_memory);
  // Runs one command of the execution. Returns its duration in nanoseconds.
  uint64_t run_call(Execution& execution, Client& c, Pending& p);
  // Sends the pushes (state/push.h) that the execution caused for its own client, and checks the output
  // limits of the other receivers.
  void finish_pushes();

  Core& core_;
  const Parts parts_;
};

}  // namespace kvasir
