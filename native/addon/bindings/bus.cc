// Implements src/native/bus.ts.
#include "../server_object.h"
#include "generated.h"
#include "net/sockets/address.h"

namespace kvasir::js {

namespace {

BusNetwork& bus_network(const BindingState& kept) {
  CHECK(kept.bus != nullptr);
  return kept.bus->network();
}

}  // namespace

void BusBinding::open(const Napi::Buffer<char>& input, const Napi::Value& on_event) {
  CHECK(kept.bus == nullptr);
  kept.bus =
      std::make_unique<BusHost>(server.poller_.get(), server.async_, input, on_event.As<Napi::Function>());
}

Number BusBinding::listen(const std::string& address, int port, int backlog) {
  int fd = -1;
  const kvasir::ListenResult bound = bind_tcp(address, port, false, &fd);
  return bound.error.empty() ? bus_network(kept).listen(Socket(fd), backlog) : -bound.error_number;
}

Number BusBinding::connect(const std::string& address, int port, const std::string& source) {
  return bus_network(kept).connect(address, port, source);
}

std::vector<std::string> BusBinding::prepare(int64_t id) {
  const int fd = bus_network(kept).descriptor(id);
  set_nodelay(fd);
  set_keepalive(fd, core.settings.tcp_keepalive_s);
  const auto ip = [](const SocketAddress& address) { return address.port == 0 ? std::string() : address.ip; };
  return {ip(peer_of(fd)), ip(local_of(fd))};
}

bool BusBinding::refuses_account(int64_t id) {
  return reactor.connections().refuses_account(bus_network(kept).descriptor(id));
}

bool BusBinding::secure(int64_t id, bool inbound) {
  BusNetwork& network = bus_network(kept);
  std::unique_ptr<Transport> transport = kept.tls.for_bus(network.descriptor(id), inbound);
  if (transport == nullptr) return false;
  network.secure(id, std::move(transport));
  return true;
}

void BusBinding::limit_unsent(int64_t id, int bytes) {
  kvasir::limit_unsent(bus_network(kept).descriptor(id), bytes);
}

bool BusBinding::is_path_broken(int64_t id) {
  return kvasir::is_path_broken(bus_network(kept).descriptor(id));
}

Number BusBinding::write(int64_t id, const Napi::Buffer<char>& bytes) {
  return bus_network(kept).write(id, {bytes.Data(), bytes.Length()});
}

void BusBinding::close(int64_t id) { bus_network(kept).close(id); }

void BusBinding::publish(const Napi::Buffer<char>& bytes, int channel_at, int message_at, int end,
                         bool sharded) {
  if (channel_at < 0 || channel_at > message_at || message_at > end ||
      static_cast<size_t>(end) > bytes.Length())
    throw Napi::RangeError::New(env, "the message lies outside the buffer");
  const char* const data = bytes.Data();
  const Slice channel(data + channel_at, static_cast<size_t>(message_at - channel_at));
  const Slice message(data + message_at, static_cast<size_t>(end - message_at));
  // A group publishes only Sentinel's events.
  const size_t receivers = core.keyspace.clustered()
                               ? core.pubsub.publish(PubSub::kShared, channel, message, nullptr, sharded)
                               : core.pubsub.publish_in_all_databases(channel, message);
  if (receivers > 0) reactor.poller().wake();
}

}  // namespace kvasir::js
