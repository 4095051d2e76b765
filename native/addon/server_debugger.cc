// A script that is debugged talks with its client in the middle of its command (src/scripting/debugging.ts):
// here are the client's socket, read and written at once, and the rehearsal that takes the script's changes
// back.
#include <poll.h>

#include <cerrno>

#include "addon_values.h"
#include "server_object.h"

namespace kvasir {

namespace {

// A client that takes nothing for so long is given up.
constexpr int kPatienceMs = 10000;

// Whether the socket is ready within the time.
bool await(const Socket& socket, short event, int ms) {
  pollfd p{socket.fd(), event, 0};
  return ::poll(&p, 1, ms) > 0;
}

Napi::Value receive(Napi::Env env, Socket& socket, int wait_ms) {
  char bytes[16 * 1024];
  for (bool waited = false;; waited = true) {
    const ssize_t n = socket.receive(bytes, sizeof bytes);
    if (n > 0) return latin1(env, {bytes, static_cast<size_t>(n)});
    if (n == 0 || (errno != EAGAIN && errno != EINTR)) return env.Null();
    if (waited || !await(socket, POLLIN, wait_ms)) return Napi::String::New(env, "");
  }
}

void send(Socket& socket, Slice bytes) {
  while (bytes.size > 0 || socket.unsent()) {
    const iovec part{const_cast<char*>(bytes.data), bytes.size};
    const ssize_t n = socket.send(&part, bytes.size > 0 ? 1 : 0);
    if (n > 0) {
      bytes = {bytes.data + n, bytes.size - static_cast<size_t>(n)};
    } else if (n < 0 && errno != EINTR && (errno != EAGAIN || !await(socket, POLLOUT, kPatienceMs))) {
      // What is read next is the end.
      ::shutdown(socket.fd(), SHUT_RDWR);
      return;
    }
  }
}

}  // namespace

// debugger(what, ...): see src/native/addon.ts.
Napi::Value ServerObject::debugger(const Napi::CallbackInfo& info) {
  const Napi::Env env = info.Env();
  const std::string what = info[0].ToString().Utf8Value();
  if (what == "rehearse") {
    rehearsal_ = Rehearsal::begin(&engine(info).core.keyspace);
    if (rehearsal_ == nullptr) return Napi::Boolean::New(env, false);
    engine(info).scripts.replicate_to(kToNobody);
    return Napi::Boolean::New(env, true);
  }
  if (what == "undo") {
    rehearsal_.reset();
    return env.Undefined();
  }
  Connection* c = reactor(info).connections().find(static_cast<uint64_t>(info[1].ToNumber().Int64Value()));
  const bool here = c != nullptr && !c->closing;
  if (what == "read") return here ? receive(env, c->socket, info[2].ToNumber().Int32Value()) : env.Null();
  if (what == "write") {
    if (here) send(c->socket, latin1_bytes(info[2]));
  } else if (what == "expect") {
    if (here) c->flags.debugs_scripts = info[2].ToBoolean().Value();
  } else if (what == "close") {
    if (here) c->flags.close_after_reply = true;
  } else {
    throw Napi::Error::New(env, "debugger: unknown: " + what);
  }
  return env.Undefined();
}

}  // namespace kvasir
