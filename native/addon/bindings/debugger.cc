// Implements src/native/debugger.ts.
#include <poll.h>
#include <sys/socket.h>

#include <cerrno>

#include "generated.h"

namespace kvasir::js {

namespace {

// A client that accepts no bytes for this long is disconnected.
constexpr int kWriteTimeoutMs = 10000;

bool wait_until_ready(const Socket& socket, short event, int ms) {
  pollfd p{socket.fd(), event, 0};
  return ::poll(&p, 1, ms) > 0;
}

Connection* open_connection(Reactor& reactor, uint64_t client) {
  Connection* c = reactor.connections().find(client);
  if (c != nullptr) reactor.io_threads().recall(*c);
  return c;
}

}  // namespace

std::variant<std::string, std::monostate> DebuggerBinding::read(uint64_t client, int wait_ms) {
  Connection* c = open_connection(reactor, client);
  if (c == nullptr) return std::monostate();
  char bytes[16 * 1024];
  for (bool waited = false;; waited = true) {
    const ssize_t n = c->socket.receive(bytes, sizeof bytes);
    if (n > 0) return std::string(bytes, static_cast<size_t>(n));
    if (n == 0 || (errno != EAGAIN && errno != EINTR)) return std::monostate();
    if (waited || !wait_until_ready(c->socket, POLLIN, wait_ms)) return std::string();
  }
}

void DebuggerBinding::write(uint64_t client, const std::string& data) {
  Connection* c = open_connection(reactor, client);
  if (c == nullptr) return;
  Socket& socket = c->socket;
  Slice bytes = data;
  while (bytes.size > 0 || socket.unsent()) {
    const iovec part{const_cast<char*>(bytes.data), bytes.size};
    const ssize_t n = socket.send(&part, bytes.size > 0 ? 1 : 0);
    if (n > 0) {
      bytes = {bytes.data + n, bytes.size - static_cast<size_t>(n)};
    } else if (n < 0 && errno != EINTR &&
               (errno != EAGAIN || !wait_until_ready(socket, POLLOUT, kWriteTimeoutMs))) {
      // The next read reports the end of the connection.
      ::shutdown(socket.fd(), SHUT_RDWR);
      return;
    }
  }
}

void DebuggerBinding::set_enabled(uint64_t client, bool enabled) {
  if (Connection* c = open_connection(reactor, client)) c->flags.debugs_scripts = enabled;
}

void DebuggerBinding::close_after_reply(uint64_t client) {
  if (Connection* c = open_connection(reactor, client)) c->flags.close_after_reply = true;
}

bool DebuggerBinding::begin_dry_run() {
  kept.dry_run = Rehearsal::begin(&core.keyspace);
  if (kept.dry_run == nullptr) return false;
  engine.scripts.replicate_to(kToNobody);
  return true;
}

void DebuggerBinding::roll_back_dry_run() { kept.dry_run.reset(); }

}  // namespace kvasir::js
