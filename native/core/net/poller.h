// The reactor's interface to the event loop. The addon implements it with an epoll set that is nested with
// Node's loop.
#pragma once

#include <cstdint>

namespace kvasir {

struct Readiness {
  bool readable = false;
  bool writable = false;
  // The peer has shut down or the connection has failed. `readable` is then set too, and a read reports the
  // end after all earlier input.
  bool ended = false;
};

class Pollable {
 public:
  virtual ~Pollable() = default;
  // Called by the loop; the object must stay alive until Poller::remove.
  virtual void on_ready(Readiness ready) = 0;
};

class Poller {
 public:
  using Handle = void*;
  virtual ~Poller() = default;
  // Watches fd for reading. Returns nullptr on failure, with errno set. edge: edge-triggered, so the target
  // must remember input that it leaves unread; this saves the kernel from rechecking every socket that was
  // read. watch() rearms the events.
  virtual Handle add(int fd, Pollable* target, bool edge) = 0;
  // The end of the connection is always reported, as readable.
  virtual void watch(Handle h, bool read, bool write) = 0;
  // After this no event arrives; the descriptor may be closed at once.
  virtual void remove(Handle h) = 0;
  // Nothing more is reported until watch().
  virtual void ignore(Handle h) = 0;
  // Lets the following waits poll for this long before they sleep (net/turn/busy_poll.h).
  virtual void allow_busy_poll(uint32_t us) {}
  // While frozen, no event is reported and no turn runs. Not to be called in a turn.
  virtual void set_frozen(bool frozen) {}
  // Dispatches ready events without waiting. Used within a turn.
  virtual void poll() = 0;
  // Makes the loop run another turn without waiting for events.
  virtual void wake() = 0;
  // Schedules a turn in about `ms` milliseconds, even without events. Replaces an earlier request.
  virtual void wake_after(uint64_t ms) = 0;
};

}  // namespace kvasir
