// A thread that waits until records of the tier's file are in the page cache, and then wakes the event loop.
// It hands over no data, so nothing that happens to a record meanwhile concerns it.
#pragma once

#include <condition_variable>
#include <deque>
#include <mutex>
#include <thread>
#include <vector>

#include "base/tier/tier_file.h"
#include "net/poller.h"
#include "net/threads/mailbox.h"

namespace kvasir {

class DiskWaiter final : private Pollable {
 public:
  using Job = std::vector<ColdRef>;

  // Throws std::system_error.
  DiskWaiter(const TierFile* file, Poller* poller);
  ~DiskWaiter() override;
  DiskWaiter(const DiskWaiter&) = delete;
  DiskWaiter& operator=(const DiskWaiter&) = delete;

  // Leaves `jobs` empty.
  void submit(std::vector<Job>* jobs);
  // Moves the jobs that have ended to `jobs`, which must be empty. They end in the order of their submission.
  void collect(std::vector<Job>* jobs) { ended_.take(jobs); }

 private:
  // Does nothing: the event only starts a turn.
  void on_ready(Readiness /*ready*/) override {}
  void run();

  Mailbox<Job> ended_;
  const TierFile& file_;
  Poller& poller_;
  Poller::Handle handle_;
  std::mutex mutex_;
  std::condition_variable changed_;
  std::deque<Job> queue_;
  bool is_stopping_ = false;
  std::thread thread_;
};

}  // namespace kvasir
