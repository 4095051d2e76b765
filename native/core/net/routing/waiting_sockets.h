// Accepted sockets that wait for a destination. They are not read, so a TLS handshake can still begin later.
//
// A client that gives up goes on with another connection, whose writes the old requests must not undo. So a
// socket whose client has hung up is refused, and never leaves the queue in any other way.
#pragma once

#include <functional>
#include <list>

#include "net/poller.h"
#include "net/routing/unread_client.h"

namespace kvasir {

class WaitingSockets {
 public:
  // `refuse` gets each socket whose client has hung up, or whose time is over.
  WaitingSockets(Poller* poller, std::function<void(UnreadClient)> refuse)
      : poller_(*poller), refuse_(std::move(refuse)) {}

  void add(UnreadClient client);
  [[nodiscard]] size_t size() const { return queue_.size(); }
  // 0: none waits.
  [[nodiscard]] uint64_t due_us() const { return queue_.empty() ? 0 : queue_.front().client.deadline_us; }
  void expire(uint64_t now_us);
  // Passes on the sockets that wait now, oldest first. `take` may add them again.
  void release(const std::function<void(UnreadClient)>& take);

 private:
  struct Waiter final : Pollable {
    explicit Waiter(WaitingSockets* queue) : owner(*queue) {}
    ~Waiter() override;
    Waiter(const Waiter&) = delete;
    Waiter& operator=(const Waiter&) = delete;
    void on_ready(Readiness ready) override;

    WaitingSockets& owner;
    UnreadClient client;
    Poller::Handle handle = nullptr;
    std::list<Waiter>::iterator position;
  };

  UnreadClient remove(Waiter& waiter);

  Poller& poller_;
  std::function<void(UnreadClient)> refuse_;
  std::list<Waiter> queue_;  // by deadline
};

}  // namespace kvasir
