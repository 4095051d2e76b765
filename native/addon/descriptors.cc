#include "descriptors.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>

#include "addon_values.h"

namespace kvasir {

namespace {

// openDescriptor(path, flags): the descriptor, or a negated errno.
Napi::Value open_descriptor(const Napi::CallbackInfo& info) {
  const std::string path = latin1_bytes(info[0]);
  const int fd = ::open(path.c_str(), info[1].ToNumber().Int32Value() | O_CLOEXEC, 0666);
  const int result = fd < 0 ? -errno : fd;
  return Napi::Number::New(info.Env(), result);
}

void close_descriptor(const Napi::CallbackInfo& info) { ::close(info[0].ToNumber().Int32Value()); }

}  // namespace

void define_descriptor_functions(Napi::Env env, Napi::Object exports) {
  exports.Set("openDescriptor", Napi::Function::New(env, open_descriptor));
  exports.Set("closeDescriptor", Napi::Function::New(env, close_descriptor));
}

}  // namespace kvasir
