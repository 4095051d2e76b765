// How a connection becomes a client's: limits and protected mode, and the handshake where it is encrypted.
#include <sys/socket.h>

#include <cerrno>
#include <cstring>

#include "commands/auth.h"
#include "net/reactor.h"

namespace kvasir {

namespace {

const char kProtectedMode[] =
    "-DENIED Running in protected mode because protected mode is enabled and no password is set for the "
    "default user. "
    "In this mode connections are only accepted from the loopback interface. "
    "If you want to connect from external computers, you may adopt one of the following solutions: "
    "1) Disable protected mode by sending the command 'CONFIG SET protected-mode no' from the loopback "
    "interface by "
    "connecting from the same host the server is running on. "
    "2) Disable protected mode in the configuration file and restart the server. "
    "3) If you started the server manually just for testing, restart it with the '--protected-mode no' "
    "option. "
    "4) Set up an authentication password for the default user. "
    "NOTE: You only need to do one of the above things in order for the server to start accepting "
    "connections from the "
    "outside.\r\n";

// Best effort: who is refused need not read why.
void refuse(Socket& socket, const char* why) {
  iovec part{const_cast<char*>(why), strlen(why)};
  static_cast<void>(socket.send(&part, 1));
}

}  // namespace

void Reactor::accepted(int fd, ListenerKind kind) {
  Core& core = engine_->core;
  Socket socket(fd);
  if (core.clients.size() >= static_cast<size_t>(core.settings.maxclients)) {
    // Before the handshake there is no way to say it.
    if (kind != ListenerKind::kTls) refuse(socket, "-ERR max number of clients reached\r\n");
    core.counters.connections_rejected++;
    return;
  }
  if (kind != ListenerKind::kUnix) {
    set_nodelay(fd);
    if (core.settings.tcp_keepalive_s > 0) set_keepalive(fd, core.settings.tcp_keepalive_s);
  }
  if (kind == ListenerKind::kTls) {
    std::unique_ptr<Transport> transport = transports_->accept(fd);
    if (transport == nullptr) return;
    socket.wrap(std::move(transport));
  }
  auto c = std::make_unique<Connection>(this, core.next_client_id++, std::move(socket), &replies_);
  c->flags.unix_socket = kind == ListenerKind::kUnix;
  c->shaking = kind == ListenerKind::kTls;
  set_default_user(core, *c);
  c->reply.resp = static_cast<uint8_t>(core.settings.client_default_resp);
  c->created_ms = core.mono_ms;
  c->last_interaction_s = core.mono_s;
  c->output_peak_reset_ms = core.mono_ms;
  core.counters.connections_received++;
  if (!c->shaking && protected_from(*c)) return;
  c->handle = poller_->add(fd, c.get(), true);
  if (c->handle == nullptr) {
    core.log(LogLevel::kWarning, "Error registering fd event for the new client connection: %s",
             strerror(errno));
    return;
  }
  core.clients.emplace(c->id, c.get());
  if (core.logs(LogLevel::kVerbose)) core.log(LogLevel::kVerbose, "Accepted %s", c->peer_address().c_str());
  connections_.emplace(c->id, std::move(c));
}

int Reactor::connect_local() {
  int ends[2];
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) != 0) return -errno;
  const uint64_t id = engine_->core.next_client_id;
  accepted(ends[0], ListenerKind::kUnix);
  // A client that was refused reads the reason from its end.
  if (const auto found = connections_.find(id); found != connections_.end()) {
    Connection& c = *found->second;
    c.user = nullptr;
    c.flags.authenticated = c.flags.ever_authenticated = true;
    c.reply.resp = 2;
  }
  return ends[1];
}

bool Reactor::protected_from(Connection& c) {
  Core& core = engine_->core;
  if (!core.settings.protected_mode || !core.users.standard().nopass || c.peer_is_loopback()) return false;
  refuse(c.socket, kProtectedMode);
  core.counters.connections_rejected++;
  return true;
}

bool Reactor::shake_hands(Connection& c) {
  Core& core = engine_->core;
  const Transport::Handshake step = c.socket.transport()->shake_hands();
  if (step == Transport::Handshake::kFailed) {
    core.log(LogLevel::kWarning, "Error accepting a client connection: %s (addr=%s laddr=%s)",
             c.socket.error().c_str(), c.peer_address().c_str(), c.local_address().c_str());
    close(c);
    return false;
  }
  watch_unsent(c);
  if (step == Transport::Handshake::kGoesOn) {
    // The end stands behind what came before it, and is not reported again.
    if (c.ended) remember_unread(c);
    return false;
  }
  c.shaking = false;
  if (protected_from(c)) {
    close(c);
    return false;
  }
  const std::vector<std::string> names = c.socket.transport()->peer_names();
  if (!names.empty()) authenticate_by_certificate(core, c, names);
  return true;
}

void Reactor::retry_writes() {
  for (auto& [id, c] : connections_) {
    if (c->writing && !c->closing) watch(*c);
  }
}

// What the transport had to say of itself, and the socket did not take.
void Reactor::watch_unsent(Connection& c) {
  if (c.writing || !c.socket.unsent()) return;
  c.writing = true;
  watch(c);
}

}  // namespace kvasir
