#include "net/routing/waiting_sockets.h"

#include <utility>
#include <vector>

namespace kvasir {

namespace {

// A client's FIN arrives only after all its input, so a hang-up shows only if that input fits into the
// socket. Linux enlarges the receive buffer to hold SO_RCVLOWAT bytes, up to half of tcp_rmem's maximum.
// Unlike SO_RCVBUF, this leaves the buffer's automatic tuning on.
constexpr int kWaitingInputBytes = 4 << 20;

void set_low_water_mark(const Socket& socket, int bytes) {
  setsockopt(socket.fd(), SOL_SOCKET, SO_RCVLOWAT, &bytes, sizeof bytes);
}

}  // namespace

WaitingSockets::Waiter::~Waiter() {
  if (handle != nullptr) owner.poller_.remove(handle);
}

void WaitingSockets::Waiter::on_ready(Readiness ready) {
  WaitingSockets& queue = owner;  // remove() destroys this object
  if (ready.ended) queue.refuse_(queue.remove(*this));
}

void WaitingSockets::add(UnreadClient client) {
  auto next = queue_.end();
  while (next != queue_.begin() && std::prev(next)->client.deadline_us > client.deadline_us) --next;
  const auto position = queue_.emplace(next, this);
  Waiter& waiter = *position;
  waiter.position = position;
  waiter.client = std::move(client);
  set_low_water_mark(waiter.client.socket, kWaitingInputBytes);
  waiter.handle = poller_.add(waiter.client.socket.fd(), &waiter, true);
  if (waiter.handle == nullptr) refuse_(remove(waiter));
}

UnreadClient WaitingSockets::remove(Waiter& waiter) {
  UnreadClient client = std::move(waiter.client);
  queue_.erase(waiter.position);
  set_low_water_mark(client.socket, 1);
  return client;
}

void WaitingSockets::expire(uint64_t now_us) {
  while (!queue_.empty() && due_us() <= now_us) refuse_(remove(queue_.front()));
}

void WaitingSockets::release(const std::function<void(UnreadClient)>& take) {
  std::vector<UnreadClient> clients;
  while (!queue_.empty()) clients.push_back(remove(queue_.front()));
  for (UnreadClient& client : clients) {
    // The poller may not have reported it yet.
    if (has_hung_up(client.socket.fd())) {
      refuse_(std::move(client));
    } else {
      take(std::move(client));
    }
  }
}

}  // namespace kvasir
