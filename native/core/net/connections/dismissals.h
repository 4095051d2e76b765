// The one way in which a planned action (a switchover, a stop, leaving a group) ends a client. A reply may
// carry a job that has left its list, so closing must not cut it off:
//
//   1. No further request runs. The connection stays while its command runs or its replies are held.
//   2. The connection is closed. Its socket and the output that may be released move here.
//   3. The socket is closed when the peer's host has acknowledged that output.
//
// The action itself waits for none of this.
#pragma once

#include <list>
#include <vector>

#include "base/system/clock.h"
#include "net/connections/connection_table.h"
#include "net/threads/io_threads.h"

namespace kvasir {

class Dismissals {
 public:
  // How long a dismissed client has to take its replies.
  static constexpr uint64_t kPatienceUs = 30'000'000;

  Dismissals(Core* core, HeldReplies* held, Poller* poller, ConnectionTable* connections,
             IoThreads* io_threads)
      : core_(*core), held_(*held), poller_(*poller), connections_(*connections), io_threads_(*io_threads) {}

  // A task or a sliced command may finish first, unless the client has `close_after_reply`.
  void dismiss(Connection& c);
  // Begins with step 2, for a client whose held replies will never be committed.
  void close(Connection& c) { close(c, mono_us() + kPatienceUs); }
  // For a server that is about to stop: dismisses the clients that are behind with reading. Returns whether
  // any dismissed client still has replies to take.
  bool dismiss_slow_readers();
  // Closes the sockets now.
  void drop() { deliveries_.clear(); }

  [[nodiscard]] bool has_work() const { return !stopped_.empty() || !deliveries_.empty(); }
  // Call after a commit, and outside any command.
  void run();
  // When run() must next be called even without events; 0: never.
  [[nodiscard]] uint64_t due_us() const { return has_work() ? next_poll_us_ : 0; }

 private:
  struct Stopped {
    ConnectionHandle connection;
    uint64_t deadline_us;
  };
  struct Delivery {
    Socket socket;
    Output out;
    size_t left = 0;  // at the front of `out`; the rest must never be sent
    uint64_t deadline_us = 0;
    bool is_tcp = true;
    bool is_new = true;
  };
  // With kDone the socket can be closed: the peer has its replies, or can no longer get them.
  enum class Progress : uint8_t { kPending, kDone };

  bool is_settled(Connection& c);
  void close(Connection& c, uint64_t deadline_us);
  Progress deliver(Delivery& delivery);

  Core& core_;
  HeldReplies& held_;
  Poller& poller_;
  ConnectionTable& connections_;
  IoThreads& io_threads_;
  std::vector<Stopped> stopped_;  // in step 1
  std::list<Delivery> deliveries_;
  uint64_t next_poll_us_ = 0;
};

}  // namespace kvasir
