#include "bus_host.h"

#include <iterator>

#include "base/check.h"

namespace kvasir {

BusHost::BusHost(const EpollPoller* server, napi_async_context context, const Napi::Buffer<char>& input,
                 const Napi::Function& on_event)
    : context_(context),
      input_(Napi::Persistent(input)),
      on_event_(Napi::Persistent(on_event)),
      poller_(server, [this] { turn(); }),
      network_(&poller_, this, {input.Data(), input.Length()}) {}

void BusHost::turn() {
  const Napi::Env env = on_event_.Env();
  const Napi::HandleScope handles(env);
  // Napi::CallbackScope would create a resource object, which Node ignores.
  napi_callback_scope scope = nullptr;
  if (napi_open_callback_scope(env, env.Undefined(), context_, &scope) != napi_ok) return;
  network_.run();
  // Promise reactions run now, and may destroy this object.
  const napi_status closed = napi_close_callback_scope(env, scope);
  CHECK(closed != napi_callback_scope_mismatch);
}

void BusHost::on_bus_event(BusEvent event, BusNetwork::Id id, int64_t value) {
  const Napi::Env env = on_event_.Env();
  napi_value args[3];
  const bool has_args = napi_create_int32(env, static_cast<int32_t>(event), &args[0]) == napi_ok &&
                        napi_create_int64(env, id, &args[1]) == napi_ok &&
                        napi_create_int64(env, value, &args[2]) == napi_ok;
  CHECK(has_args);
  napi_value ignored = nullptr;
  // The callback catches its own errors, so a failure means that the thread is being terminated.
  if (napi_call_function(env, env.Undefined(), on_event_.Value(), std::size(args), args, &ignored) == napi_ok)
    return;
  const napi_status cleared = napi_get_and_clear_last_exception(env, &ignored);
  CHECK(cleared == napi_ok);
}

}  // namespace kvasir
