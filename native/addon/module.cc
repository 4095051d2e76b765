// The addon's entry: what `src/native/addon.ts` describes.
#include <napi.h>

#include "crash_report.h"
#include "descriptors.h"
#include "file_checks.h"
#include "process.h"
#include "program_values.h"
#include "server_object.h"

static Napi::Object init(Napi::Env env, Napi::Object exports) {
  exports.Set("NativeServer", kvasir::ServerObject::define(env));
  kvasir::define_process_functions(env, exports);
  kvasir::define_crash_functions(env, exports);
  kvasir::define_descriptor_functions(env, exports);
  kvasir::define_file_checks(env, exports);
  kvasir::define_text_functions(env, exports);
  return exports;
}

NODE_API_MODULE(kvasir, init)
