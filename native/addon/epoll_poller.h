// The reactor's Poller: an epoll set of our own, combined with Node's event loop in one of two ways. In both,
// the reactor's turns run in the prepare phase of Node's loop.
//
// On a thread that the server owns, Node's loop is a member of our set. Its backend descriptor becomes
// readable when it has work, and uv_backend_timeout() tells when it must run next. We stay in the prepare
// phase turn after turn and return only when Node has work (an I/O event, a timer, an immediate, a watcher to
// register). That iteration never blocks, because an idle handle is active. A turn then costs one epoll_wait
// and no iteration of Node's loop.
//
// On a thread shared with an application, our set is a member of Node's loop, and each iteration runs one
// turn of each server that has work. This costs a second epoll_wait, but libuv does the waiting and counts it
// as idle time, which performance.eventLoopUtilization() reports.
//
// All pollers of a thread share one set, except the auxiliary pollers of a shared thread. Those have a second
// set, which is served in the poll phase like Node's own sockets. So on either kind of thread, an immediate
// that a timer has set runs after their input was read. No poller keeps the loop alive.
#pragma once

#include <uv.h>

#include <functional>
#include <memory>

#include "base/memory/memory_account.h"
#include "net/poller.h"

namespace kvasir {

class EpollHub;

class EpollPoller final : public Poller {
 public:
  // `turn` is called after the ready descriptors have been reported. Only the `owns_thread` of a thread's
  // first poller takes effect.
  EpollPoller(uv_loop_t* loop, bool owns_thread, std::function<void()> turn);
  // An auxiliary poller, whose events cause no turn of `server`. It must be destroyed first.
  EpollPoller(const EpollPoller* server, std::function<void()> turn);
  ~EpollPoller() override;
  EpollPoller(const EpollPoller&) = delete;
  EpollPoller& operator=(const EpollPoller&) = delete;

  Handle add(int fd, Pollable* target, bool edge) override;
  void watch(Handle h, bool read, bool write) override;
  void remove(Handle h) override;
  void ignore(Handle h) override;
  void allow_busy_poll(uint32_t us) override { busy_poll_us_ = us; }
  void set_frozen(bool frozen) override;
  void poll() override;
  void wake() override { waking_ = true; }
  void wake_after(uint64_t ms) override;
  [[nodiscard]] bool is_frozen() const { return frozen_; }
  // JavaScript has called into the server, and may have queued work. The next iteration runs a turn.
  void note_call() { called_ = true; }

 private:
  friend class EpollHub;
  std::shared_ptr<EpollHub> hub_;
  std::function<void()> turn_;
  MemoryAccount& account_ = MemoryAccount::current();  // of the server that owns this poller
  bool waking_ = true;                                 // the next turn must run without waiting for events
  bool auxiliary_ = false;
  bool frozen_ = false;
  bool called_ = false;
  uint32_t busy_poll_us_ = 0;
  uint64_t due_ms_ = 0;  // uv_now() time of the next timed turn; 0: none
};

}  // namespace kvasir
