// Runs the requests of ended connections (net/connections/ended_connections.h), one connection after the
// other, before the other requests of a turn. See docs/internals/waiting.md.
#pragma once

#include <functional>
#include <vector>

#include "net/turn/request_runner.h"

namespace kvasir {

class EndedDrain {
 public:
  struct Parts {
    Admission& admission;
    Core& core;
    SlicedCommands& sliced;
    CommandStats& stats;
  };

  EndedDrain(const Parts& parts, ConnectionTable* connections, RequestReader* reader, ReadAhead* read_ahead,
             RequestRunner* runner)
      : parts_(parts),
        connections_(*connections),
        reader_(*reader),
        read_ahead_(*read_ahead),
        runner_(*runner) {}

  // `run_queued` runs the reader's requests.
  void run(const std::function<void()>& run_queued);
  // Whether the first connection is one that run() has not seen.
  [[nodiscard]] bool wants_turn() const {
    const uint64_t first = parts_.core.delays.first_ended_client;
    return first != 0 && first != seen_id_;
  }

 private:
  // Returns false if the connection still has writes, and must wait.
  bool drain(Connection& c, uint64_t until_us, const std::function<void()>& run_queued);
  void take_requests(const Connection& c, std::vector<QueuedRequest>* from);
  [[nodiscard]] bool has_stalled_writers(const Connection& c) const;
  void give_up_request(Connection& c);
  void drop(Connection& c);

  const Parts parts_;
  ConnectionTable& connections_;
  RequestReader& reader_;
  ReadAhead& read_ahead_;
  RequestRunner& runner_;
  uint64_t seen_id_ = 0;
  uint64_t seen_commands_ = 0;  // of that connection
  uint64_t progress_us_ = 0;    // when it ended, or last completed a request
  int64_t logged_s_ = 0;
};

}  // namespace kvasir
