// Starts the disk reads of a turn's requests, so that they overlap. A connection that has sent only a few
// reads is set aside until its values are in the page cache. All other requests wait on the event loop: no
// write is ever set aside for the disk, or left behind a request that is.
#pragma once

#include <deque>
#include <span>
#include <vector>

#include "net/tier/disk_waiter.h"
#include "net/turn/request_runner.h"

namespace kvasir {

class ColdReads {
 public:
  // Core::tier must be set. `is_forced` is for tests: half of the cached values count as missing. Throws
  // std::system_error.
  ColdReads(Core* core, Poller* poller, RequestRunner* runner, bool is_forced)
      : waiter_(core->tier, poller), core_(*core), runner_(*runner), is_forced_(is_forced) {}

  // Before the requests run.
  void prepare(std::span<QueuedRequest> requests);
  // Resumes the connections whose values have arrived, and those in `touched` that have sent more.
  void resume(std::span<const ConnectionHandle> touched);

 private:
  struct Wait {
    ConnectionHandle connection;
    uint64_t ticket;  // Client::commands, which grows before the connection's next wait
  };

  [[nodiscard]] bool may_be_cold(const QueuedRequest& request) const;
  // For consecutive requests of one connection.
  void prepare_connection(Connection& c, std::span<QueuedRequest> requests);
  [[nodiscard]] bool may_wait(const Connection& c, std::span<const QueuedRequest> requests) const;

  DiskWaiter waiter_;
  Core& core_;
  RequestRunner& runner_;
  const bool is_forced_;
  std::vector<DiskWaiter::Job> jobs_;  // empty between calls
  std::deque<Wait> waits_;             // one for each job of the waiter
  size_t awaited_bytes_ = 0;
  size_t prefetched_bytes_ = 0;  // in this prepare()
};

}  // namespace kvasir
