// Tracks which connections have input, and owns the io_uring.
//
// A connection is watched either by the poller or, once it has sent complete requests for a while, by a
// multishot receive on the ring. Anything that needs the poller (a blocked client, a full socket, a large
// argument) calls watch(), which cancels the multishot receive. Bytes that the ring has already received are
// read first.
#pragma once

#include <cerrno>
#include <utility>
#include <vector>

#include "net/connection.h"
#include "net/poller.h"
#include "net/ring.h"
#include "net/turn_stats.h"

namespace kvasir {

// The outcome of a system call that was made by an I/O thread or by the ring.
struct IoResult {
  static constexpr ssize_t kNotCalled = PTRDIFF_MIN;
  ssize_t n = kNotCalled;  // the return value, or -errno
  uint32_t asked = 0;      // size of a read's buffer
  char* data = nullptr;    // a read's buffer

  [[nodiscard]] bool called() const { return n != kNotCalled; }
  // Returns the result as the system call would, setting errno.
  [[nodiscard]] ssize_t returned() const {
    if (n >= 0) return n;
    errno = static_cast<int>(-n);
    return -1;
  }
  // The tag of a ring call that stores its result here. The object must not move until the call is submitted.
  [[nodiscard]] uint64_t ring_tag() { return reinterpret_cast<uintptr_t>(this) | 1; }
};

class SocketEvents {
 public:
  // `waiter` replaces the poller's wait while there are multishot receives.
  SocketEvents(Core* core, Poller* poller, Waiter* waiter, TurnStats* stats)
      : core_(*core), poller_(poller), waiter_(waiter), stats_(*stats) {}

  // Registers the connection with the poller according to c.reading and c.writing.
  void watch(Connection& c);
  // Waits for writability if TLS has bytes of its own that the socket did not take.
  void watch_unsent(Connection& c);
  void stop_watching(Connection& c);

  // Sockets are edge-triggered, so one that may hold more input is queued for the next receive phase.
  void mark_unread(Connection& c) {
    if (c.unread || c.closing) return;
    c.unread = true;
    unread_.push_back(&c);
  }
  [[nodiscard]] const std::vector<Connection*>& unread() const { return unread_; }
  // Calls read(connection, index in unread()) for each queued connection. Those that are queued meanwhile
  // stay for the next turn.
  template <class Read>
  void drain_unread(const Read& read) {
    const size_t n = unread_.size();
    for (size_t i = 0; i < n; i++) {
      unread_[i]->unread = false;
      read(*unread_[i], i);
    }
    unread_.erase(unread_.begin(), unread_.begin() + static_cast<ptrdiff_t>(n));
  }
  void forget(Connection& c) {
    if (c.unread) std::erase(unread_, &c);
  }

  // Opens or closes the ring according to the io-uring setting.
  void apply_settings();
  // For queueing calls with IoResult::ring_tag(); they are submitted by one of the next three methods.
  Ring& ring() { return ring_; }
  void run_ring();
  void wait_ring(int ms);
  // Waits for a completion or for events in the epoll `set`. With gather_us > 0 it waits that long for a
  // batch of completions instead.
  void wait(int set, int ms, uint32_t gather_us);
  // Whether the epoll set has become ready since the last call.
  bool take_poller_ready() { return std::exchange(poller_ready_, false); }

  // Does nothing if the connection or the ring is not eligible.
  void try_start_multishot(Connection& c);
  [[nodiscard]] bool has_multishot() const { return multishots_ > 0; }
  // Copies the bytes to the front (`first`) or back of Connection::buffered and releases the ring's buffer.
  void copy_to_buffered(Connection& c, const RingInput& input, bool first);
  // Keeps a ring buffer that parsed arguments point into.
  void hold_buffer(uint16_t buffer) { held_buffers_.push_back(buffer); }
  [[nodiscard]] size_t held_buffers() const { return held_buffers_.size(); }
  // Releases all but the first `from` held buffers.
  void release_buffers(size_t from);

 private:
  void on_completion(const Ring::Result& r);
  void on_multishot_completion(Connection& c, const Ring::Result& r);
  void cancel_multishot(Connection& c);

  Core& core_;
  Poller* poller_;
  Waiter* waiter_;
  TurnStats& stats_;
  std::vector<Connection*> unread_;
  Ring ring_;
  bool ring_wanted_ = false;  // the setting last applied; opening may have failed
  size_t multishots_ = 0;
  std::vector<uint16_t> held_buffers_;
  bool poller_watched_ = false;  // the ring polls the epoll descriptor
  bool poller_ready_ = false;
};

}  // namespace kvasir
