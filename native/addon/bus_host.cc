#include "bus_host.h"

#include <iterator>

namespace kvasir {

BusHost::BusHost(const EpollPoller* server, napi_async_context context, const Napi::Buffer<char>& input,
                 const Napi::Function& on_event)
    : context_(context),
      input_(Napi::Persistent(input)),
      on_event_(Napi::Persistent(on_event)),
      poller_(server, [this] { turn(); }),
      network_(&poller_, this, {input.Data(), input.Length()}) {}

void BusHost::turn() {
  const Napi::HandleScope handles(on_event_.Env());
  // Promise reactions run when it closes, and may destroy this object.
  const Napi::CallbackScope scope(on_event_.Env(), context_);
  network_.run();
}

void BusHost::on_bus_event(BusEvent event, BusNetwork::Id id, int64_t value) {
  const Napi::Env env = on_event_.Env();
  napi_value args[3];
  napi_create_int32(env, static_cast<int32_t>(event), &args[0]);
  napi_create_int64(env, id, &args[1]);
  napi_create_int64(env, value, &args[2]);
  napi_value ignored = nullptr;
  // The callback catches its own errors, so a failure means that the thread is being terminated.
  if (napi_call_function(env, env.Undefined(), on_event_.Value(), std::size(args), args, &ignored) != napi_ok)
    napi_get_and_clear_last_exception(env, &ignored);
}

}  // namespace kvasir
