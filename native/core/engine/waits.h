// Ends the waits of blocked clients: for keys (state/waiting/blocking.h), for tasks (state/waiting/task.h),
// and for replicas or the AOF (WAIT, WAITAOF).
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "state/core.h"

namespace kvasir {

class CommandStats;
class Propagator;

class Waits {
 public:
  struct Parts {
    Propagator& propagator;
    CommandStats& stats;
  };

  Waits(Core* core, const Parts& parts);
  Waits(const Waits&) = delete;
  Waits& operator=(const Waits&) = delete;

  // Reruns the commands that are blocked on keys which have become ready. Does nothing during a load or a
  // busy script.
  void serve_ready();
  // Answers WAIT and WAITAOF where enough copies have the write, or the timeout has passed.
  void serve_waiting_for_replicas();
  void end_overdue();
  // Unblocks a client that waits for keys or replicas. False if it was not blocked on either.
  bool end(Client& c, WaitEnd how);
  // Like end(), but replies with the given error.
  void reject(Client& c, const std::string& error);
  // The server is becoming a replica: rejects the clients whose waits cannot be served on a replica.
  void reject_for_demotion();
  // Ends a client, waiting or not, after its earlier replies. See net/connections/dismissals.h.
  std::function<void(Client&)> dismiss = [this](Client& c) { core_.hooks->close(c); };

  // Stores the result of a client's task, for the next run_answered(). Ignored if the client has gone.
  void answer(uint64_t client_id, uint64_t task_id, std::string answer);
  [[nodiscard]] bool has_answers() const { return !answered_.empty(); }
  void run_answered();

 private:
  void serve(const DbKey& key);
  bool reached(const WaitsForReplicas& what, int64_t* replicas, bool* synced) const;
  // Ends WAIT or WAITAOF. Replies with `error`, or with the current counts if that is nullptr.
  void end_replica_wait(Client& c, const char* error);

  Core& core_;
  const Parts parts_;
  std::vector<uint64_t> answered_;  // client ids
  bool serving_ = false;            // serve_ready() is on the stack
};

}  // namespace kvasir
