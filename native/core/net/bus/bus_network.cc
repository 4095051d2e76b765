#include "net/bus/bus_network.h"

#include <cerrno>
#include <utility>

#include "base/check.h"

namespace kvasir {

namespace {

// The accepts or reads of one socket in a run. A bound keeps clients and timers served during a flood.
constexpr int kBusStepsPerRun = 8;
// The wait after accept() has run out of descriptors or memory.
constexpr uint64_t kBusAcceptRetryMs = 100;

}  // namespace

// Edge-triggered, so it remembers what it has not acted on.
struct BusNetwork::Endpoint final : Pollable {
  Endpoint(BusNetwork* owner, Socket opened, Phase first)
      : network(*owner), id(++owner->last_id_), socket(std::move(opened)), phase(first) {}
  ~Endpoint() override {
    if (handle != nullptr) network.poller_.remove(handle);
  }
  Endpoint(const Endpoint&) = delete;
  Endpoint& operator=(const Endpoint&) = delete;

  void on_ready(Readiness ready) override {
    readable |= ready.readable;
    writable |= ready.writable;
    hung_up |= ready.ended;
    enqueue();
  }
  void enqueue() {
    if (!std::exchange(queued, true)) network.ready_.push_back(id);
  }
  void read_again() {
    readable = true;
    enqueue();
    network.poller_.wake();
  }
  void watch_writes(bool on) {
    if (std::exchange(watches_writes, on) != on) network.poller_.watch(handle, true, on);
  }

  BusNetwork& network;
  const Id id;
  Socket socket;
  Phase phase;
  Poller::Handle handle = nullptr;
  int write_error = 0;  // reported after the remaining input
  bool readable = false, writable = false, hung_up = false;
  bool queued = false;  // in ready_, or yet to be served in serving_
  bool watches_writes = false;
};

BusNetwork::BusNetwork(Poller* poller, Owner* owner, std::span<char> input)
    : poller_(*poller), owner_(*owner), input_(input) {
  CHECK(!input.empty());
}

BusNetwork::~BusNetwork() = default;

BusNetwork::Endpoint* BusNetwork::find(Id id) const {
  const auto at = endpoints_.find(id);
  return at == endpoints_.end() ? nullptr : at->second.get();
}

BusNetwork::Id BusNetwork::add(Socket socket, Phase phase) {
  auto endpoint = std::make_unique<Endpoint>(this, std::move(socket), phase);
  endpoint->handle = poller_.add(endpoint->socket.fd(), endpoint.get(), true);
  if (endpoint->handle == nullptr) return -errno;
  endpoint->watch_writes(phase == Phase::kConnecting);
  const Id id = endpoint->id;
  endpoints_.emplace(id, std::move(endpoint));
  return id;
}

BusNetwork::Id BusNetwork::listen(Socket bound, int backlog) {
  if (::listen(bound.fd(), backlog) != 0) return -errno;
  return add(std::move(bound), Phase::kListening);
}

BusNetwork::Id BusNetwork::connect(const std::string& address, int port, const std::string& source) {
  bool mptcp = false;
  const int fd = start_connecting(address, port, source, &mptcp);
  return fd < 0 ? -errno : add(Socket(fd), Phase::kConnecting);
}

void BusNetwork::secure(Id id, std::unique_ptr<Transport> transport) {
  Endpoint* const endpoint = find(id);
  CHECK(endpoint != nullptr && endpoint->phase == Phase::kOpen && transport != nullptr);
  endpoint->socket.wrap(std::move(transport));
  endpoint->phase = Phase::kHandshaking;
  endpoint->read_again();
}

size_t BusNetwork::write(Id id, std::span<const char> bytes) {
  Endpoint* const endpoint = find(id);
  if (endpoint == nullptr || endpoint->write_error != 0) return 0;
  CHECK(endpoint->phase == Phase::kOpen);
  size_t taken = 0;
  while (taken < bytes.size()) {
    const iovec rest{const_cast<char*>(bytes.data() + taken), bytes.size() - taken};
    const ssize_t n = endpoint->socket.send(&rest, 1);
    if (n >= 0) {
      taken += static_cast<size_t>(n);
    } else if (errno == EAGAIN) {
      break;
    } else if (errno != EINTR) {
      endpoint->write_error = errno;
      endpoint->hung_up = true;
      endpoint->read_again();
      return taken;
    }
  }
  if (taken < bytes.size() || endpoint->socket.unsent()) endpoint->watch_writes(true);
  return taken;
}

void BusNetwork::close(Id id) { endpoints_.erase(id); }

int BusNetwork::descriptor(Id id) const {
  const Endpoint* const endpoint = find(id);
  return endpoint == nullptr ? -1 : endpoint->socket.fd();
}

void BusNetwork::run() {
  DCHECK(serving_.empty());
  serving_.swap(ready_);
  for (const Id id : serving_) {
    Endpoint* endpoint = find(id);
    if (endpoint == nullptr) continue;
    endpoint->queued = false;
    // A listener may be here to retry.
    endpoint->readable |= endpoint->phase == Phase::kListening;
    for (int step = 0; endpoint != nullptr && (endpoint->readable || endpoint->writable); step++) {
      if (step == kBusStepsPerRun) {
        endpoint->read_again();
        break;
      }
      if (endpoint->phase == Phase::kListening) {
        accept_one(*endpoint);
      } else if (endpoint->phase == Phase::kConnecting) {
        finish_connecting(*endpoint);
      } else if (endpoint->writable) {
        resume_writing(*endpoint);
      } else if (endpoint->phase == Phase::kHandshaking) {
        shake_hands(*endpoint);
      } else {
        receive(*endpoint);
      }
      endpoint = find(id);
    }
  }
  serving_.clear();
}

void BusNetwork::accept_one(Endpoint& listener) {
  const int fd = accept4(listener.socket.fd(), nullptr, nullptr, SOCK_NONBLOCK | SOCK_CLOEXEC);
  if (fd >= 0) {
    const Id id = add(Socket(fd), Phase::kOpen);
    if (id > 0) owner_.on_bus_event(BusEvent::kAccepted, id, 0);
    return;
  }
  if (errno == EINTR || concerns_one_connection(errno)) return;
  listener.readable = false;
  if (errno == EAGAIN) return;
  listener.enqueue();
  poller_.wake_after(kBusAcceptRetryMs);
}

void BusNetwork::finish_connecting(Endpoint& endpoint) {
  if (const int error = endpoint.socket.take_error(); error != 0) return end(endpoint.id, error);
  endpoint.writable = false;
  endpoint.watch_writes(false);
  endpoint.phase = Phase::kOpen;
  owner_.on_bus_event(BusEvent::kConnected, endpoint.id, 0);
}

void BusNetwork::shake_hands(Endpoint& endpoint) {
  const Transport::Handshake step = endpoint.socket.transport()->shake_hands();
  if (step == Transport::Handshake::kFailed) return end(endpoint.id, EPROTO);
  if (endpoint.socket.unsent()) endpoint.watch_writes(true);
  // Data may have arrived with the last message of the handshake.
  endpoint.readable = step == Transport::Handshake::kDone;
  if (step == Transport::Handshake::kGoesOn) return;
  endpoint.phase = Phase::kOpen;
  owner_.on_bus_event(BusEvent::kSecured, endpoint.id, 0);
}

void BusNetwork::resume_writing(Endpoint& endpoint) {
  endpoint.writable = false;
  // A broken connection is also readable, and the read reports it.
  if (endpoint.socket.unsent() && endpoint.socket.send(nullptr, 0) < 0) return;
  endpoint.watch_writes(false);
  if (endpoint.phase == Phase::kOpen) owner_.on_bus_event(BusEvent::kWritable, endpoint.id, 0);
}

void BusNetwork::receive(Endpoint& endpoint) {
  const ssize_t n = endpoint.socket.receive(input_.data(), input_.size());
  const int error = n < 0 ? errno : 0;
  if (error == EINTR) return;
  if (n <= 0 && endpoint.write_error != 0) return end(endpoint.id, endpoint.write_error);
  if (n <= 0 && error != EAGAIN) return end(endpoint.id, error);
  if (endpoint.socket.unsent()) endpoint.watch_writes(true);
  endpoint.readable =
      n > 0 && (std::cmp_equal(n, input_.size()) || endpoint.hung_up || endpoint.socket.ended());
  if (n > 0) owner_.on_bus_event(BusEvent::kData, endpoint.id, n);
}

void BusNetwork::end(Id id, int error) {
  close(id);
  owner_.on_bus_event(BusEvent::kEnded, id, -error);
}

}  // namespace kvasir
