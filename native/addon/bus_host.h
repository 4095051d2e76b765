// Runs a server's BusNetwork between the reactor's turns, and passes its events to JavaScript. It has a
// poller of its own, so a ping costs neither a turn of the reactor nor an iteration of Node's loop.
#pragma once

#include <napi.h>

#include "epoll_poller.h"
#include "net/bus/bus_network.h"

namespace kvasir {

class BusHost final : public BusNetwork::Owner {
 public:
  BusHost(const EpollPoller* server, napi_async_context context, const Napi::Buffer<char>& input,
          const Napi::Function& on_event);

  BusNetwork& network() { return network_; }
  void set_frozen(bool frozen) { poller_.set_frozen(frozen); }
  void on_bus_event(BusEvent event, BusNetwork::Id id, int64_t value) override;

 private:
  void turn();

  napi_async_context context_;
  Napi::Reference<Napi::Buffer<char>> input_;
  Napi::FunctionReference on_event_;
  EpollPoller poller_;
  BusNetwork network_;
};

}  // namespace kvasir
