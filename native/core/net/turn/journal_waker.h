// Starts a turn when the journal's thread has written a batch, because replies may wait for it.
#pragma once

#include <sys/eventfd.h>
#include <unistd.h>

#include "net/poller.h"
#include "persist/journal/journal_writer.h"

namespace kvasir {

class JournalWaker final : private Pollable {
 public:
  JournalWaker(JournalWriter* journal, Poller* poller) : journal_(*journal), poller_(*poller) {}
  ~JournalWaker() override {
    if (handle_ == nullptr) return;
    journal_.on_progress({});
    poller_.remove(handle_);
    ::close(fd_);
  }
  JournalWaker(const JournalWaker&) = delete;
  JournalWaker& operator=(const JournalWaker&) = delete;

  // Does nothing after its first success. Without it, the cron releases the replies.
  void start() {
    if (handle_ != nullptr) return;
    fd_ = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (fd_ < 0) return;
    // Each write to the eventfd triggers an edge, so the counter is never read.
    handle_ = poller_.add(fd_, this, true);
    if (handle_ == nullptr) {
      ::close(fd_);
    } else {
      journal_.on_progress([fd = fd_] { eventfd_write(fd, 1); });
    }
  }

 private:
  // A turn follows every event.
  void on_ready(Readiness /*ready*/) override {}

  JournalWriter& journal_;
  Poller& poller_;
  int fd_ = -1;
  Poller::Handle handle_ = nullptr;
};

}  // namespace kvasir
