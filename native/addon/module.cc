// The addon's entry point. `src/native/addon.ts` declares its exports.
#include <napi.h>

#include "bindings/context.h"
#include "direct_values.h"
#include "program_values.h"
#include "server_object.h"

static Napi::Object init(Napi::Env env, Napi::Object exports) {
  exports.Set("NativeServer", kvasir::ServerObject::define(env));
  for (const auto& methods : kvasir::js::module_bindings()) {
    for (const auto& method : methods) {
      const auto call = [invoke = method.invoke](const Napi::CallbackInfo& info) {
        return invoke({info.Env()}, info);
      };
      exports.Set(method.name, Napi::Function::New(env, call, method.name));
    }
  }
  kvasir::define_text_functions(env, exports);
  kvasir::define_reply_queue(env, exports);
  return exports;
}

NODE_API_MODULE(kvasir, init)
