// Runs requests: admission, the handler inside an Execution, statistics, propagation, and then the clients
// that the request has unblocked.
#pragma once

#include <cstdint>
#include <memory>

#include "state/core.h"

namespace kvasir {

class Admission;
class ClientLimits;
class CommandStats;
class DatabaseLimits;
class HeldReplies;
class PrimaryStream;
class Propagator;
class Scripts;
class Tier;
class Waits;

enum class Executed : uint8_t {
  kDone,       // a reply was written, or none is due
  kPostponed,  // the client is paused: keep the request and retry it
  kBlocked,    // the client waits: the request must be kept for Client::rerun()
};

// What the dispatcher has decided for a series of requests, between which nothing else runs.
//
// A request is *plain* if its command only accesses keys, and neither the server nor the client is in a mode
// that needs attention: a pause, MONITOR, tracking, a transaction and the like. Such a command cannot start
// one, so the modes are tested once, and plain requests run the same code as others with those tests compiled
// out.
class DispatchBatch {
 public:
  // Call when anything but Dispatcher::execute() may have changed a mode.
  void reset() { plain_client_ = nullptr; }
  // Whether the request that has just been executed was plain, and no mode can have changed since.
  [[nodiscard]] bool was_plain() const { return plain_client_ != nullptr; }

 private:
  friend class Dispatcher;
  const Client* plain_client_ = nullptr;  // if set, this client and the server are in no special mode
  const Client* other_client_ =
      nullptr;  // not tested again in this batch, since any request may take the full path
};

class Dispatcher {
 public:
  struct Parts {
    Admission& admission;
    ClientLimits& client_limits;
    HeldReplies& held;
    DatabaseLimits& limits;
    PrimaryStream& primary_stream;
    Propagator& propagator;
    Scripts& scripts;
    CommandStats& stats;
    const std::unique_ptr<Tier>& tier;
    Waits& waits;
  };

  Dispatcher(Core* core, const Parts& parts);

  // Looks the command up and hashes its first key.
  [[gnu::always_inline]] void prepare(Pending* p, const Command* hint) const {
    p->look_up(core_.table, hint);
    p->hash_first_key(core_.keyspace.clustered());
  }
  // Makes the slot of a prepared request that of database `db`.
  [[gnu::always_inline]] void locate(Pending* p, int db) const {
    if (core_.keyspace.has_whole_slots() && p->hash != 0) [[unlikely]]
      p->slot = key_slot(core_.keyspace.whole, db, p->first_key());
  }
  // Follows prepare() for a request from a file or another server; see json::find_logged().
  void prepare_logged(Pending* p) const;
  Executed execute(Client& c, Pending& p);
  [[gnu::always_inline]] Executed execute(Client& c, Pending& p, DispatchBatch* batch) {
    if (p.command != nullptr && p.command->only_accesses_keys &&
        (&c == batch->plain_client_ || (&c != batch->other_client_ && classify(c, batch)))) [[likely]] {
      return execute_plain(c, p, batch);
    }
    batch->reset();
    return execute(c, p);
  }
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
  [[nodiscard]] bool is_server_plain() const;
  [[nodiscard]] bool is_client_plain(const Client& c) const;
  // Notes in the batch whether the client's requests can be plain, and returns that.
  bool classify(const Client& c, DispatchBatch* batch) const;
  Executed execute_plain(Client& c, Pending& p, DispatchBatch* batch);
  template <bool kPlain = false>
  [[gnu::always_inline]] inline Result admit_and_dispatch(Client& c, Pending& p, Origin origin);
  // Runs a request from the primary or from the source of a slot import. An error means that this server's
  // data differs from the sender's.
  [[gnu::noinline]] Executed execute_replicated(Client& c, Pending& p);
  void queue(Client& c, Pending& p);
  // Runs a request in a new execution. Returns Execution::changed.
  template <bool kPlain = false>
  [[gnu::always_inline]] inline bool run(Client& c, Pending& p, Origin origin, bool out_of_memory);
  // Runs one command of the execution. Returns its duration in nanoseconds.
  template <bool kPlain = false>
  [[gnu::always_inline]] inline uint64_t run_call(Execution& execution, Client& c, Pending& p);
  // Sends the pushes (state/messaging/push.h) that the execution caused for its own client, and checks the
  // output limits of the other receivers.
  void finish_pushes();

  Core& core_;
  const Parts parts_;
};

}  // namespace kvasir
