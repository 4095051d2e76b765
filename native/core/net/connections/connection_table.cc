#include "net/connections/connection_table.h"

#include <sys/resource.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "base/check.h"
#include "net/sockets/peer_account.h"
#include "state/clients/auth.h"
#include "state/clients/client_info.h"
#include "state/clients/client_registry.h"

namespace kvasir {

namespace {

// Limits on clients that have not authenticated: the input of one, and the memory of all. Once the memory
// limit is exceeded, such a client may hold only as much input as an ordinary AUTH or HELLO needs.
constexpr size_t kMaxUnauthenticatedInput = 256 * 1024;
constexpr size_t kMaxUnauthenticatedMemory = 32 << 20;
constexpr size_t kOrdinaryAuthInput = 4096;
// The part of the reserved descriptors that the replicas of a durable server may take.
constexpr size_t kReplicaDescriptors = 8;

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

// Clients may not take the last descriptors: without them saves fail, and a cluster node that cannot write
// nodes.conf exits. Cluster bus links also need a free descriptor whenever they reconnect. The kernel hands
// out the lowest free number, so it is enough to refuse clients that get one of the highest numbers.
// Other clients also leave a descriptor for each of the connections that are reserved for priority clients.
bool is_reserved_descriptor(const Core& core, int fd, bool priority) {
  constexpr rlim_t kFileDescriptors = 32, kPerNode = 2;
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return false;
  const size_t cluster_nodes = core.cluster.state().nodes.size();
  rlim_t reserved = std::min<rlim_t>(kFileDescriptors + kPerNode * cluster_nodes, limit.rlim_cur / 4);
  if (!priority && !core.settings.priority_subnets.empty()) {
    reserved += static_cast<rlim_t>(core.settings.maxclients_reserved);
    // The replica reserve and the connections just dismissed from it must not take those.
    if (core.commits.enabled) reserved += 2 * kReplicaDescriptors;
  }
  return static_cast<rlim_t>(fd) + reserved >= limit.rlim_cur;
}

void refuse_for_maxclients(Socket& socket) {
  send_refusal(socket, "-" + std::string(kMaxClientsError) + "\r\n");
}

}  // namespace

// Priority clients may use all of maxclients. Other clients must leave maxclients-reserved connections free.
bool ConnectionTable::is_at_maxclients(bool priority) const {
  const Core& core = engine_->core;
  const Settings& settings = core.settings;
  const size_t exempt = reserve_.size() + std::min(ended_.count(), EndedConnections::kMaxConnections);
  const auto counted = static_cast<int64_t>(core.clients.size() - exempt);
  if (counted >= settings.maxclients) return true;
  if (priority || settings.priority_subnets.empty()) return false;
  return counted - static_cast<int64_t>(core.priority_clients) >=
         settings.maxclients - settings.maxclients_reserved;
}

bool ConnectionTable::make_room_in_reserve(bool at_maxclients, bool lacks_descriptors) {
  if (reserve_.size() < kReplicaDescriptors) return true;
  // A dismissed connection keeps its descriptor until the turn ends.
  if (!at_maxclients && closed_.size() >= kReplicaDescriptors) return false;
  if (!reserve_.is_full() && !lacks_descriptors) return true;
  Connection* const oldest = reserve_.oldest_unidentified();
  if (oldest != nullptr) dismiss_from_reserve(*oldest);
  return oldest != nullptr;
}

void ConnectionTable::dismiss_from_reserve(Connection& c) {
  if (!c.handshaking && c.net_out == 0 && c.channel == nullptr) refuse_for_maxclients(c.socket);
  close(c);
}

void ConnectionTable::count_rejection(bool priority) {
  Counters& counters = engine_->core.counters;
  counters.connections_rejected++;
  if (priority) counters.priority_connections_rejected++;
}

std::unique_ptr<Connection> ConnectionTable::create(Socket socket) {
  Core& core = engine_->core;
  if (free_slots_.empty()) free_slots_.push_back(&slots_.emplace_back());
  auto c = std::make_unique<Connection>(handler_, free_slots_.back(), core.next_client_id++,
                                        std::move(socket), replies_);
  free_slots_.pop_back();
  c->reply.set_limit(
      [this, &client = *c](size_t bytes) { return engine_->client_limits.admit_output(client, bytes); });
  c->created_ms = core.mono_ms;
  c->last_interaction_s = core.mono_s;
  return c;
}

void ConnectionTable::destroy(std::unique_ptr<Connection> c) {
  c->slot = {};
  free_slots_.push_back(&c->slot);
}

Connection* ConnectionTable::insert(std::unique_ptr<Connection> c) {
  Core& core = engine_->core;
  Connection* const added = c.get();
  if (!added->in_process) added->poll_handle = poller_->add(added->socket.fd(), added, true);
  if (!added->in_process && added->poll_handle == nullptr) {
    core.log(LogLevel::kWarning, "Error registering fd event for the new client connection: %s",
             strerror(errno));
    destroy(std::move(c));
    return nullptr;
  }
  core.clients.emplace(added->id, added);
  if (added->flags.priority) core.priority_clients++;
  touch(*added);
  connections_.emplace(added->id, std::move(c));
  return added;
}

Connection* ConnectionTable::admit(Socket socket, ListenerKind kind, bool loopback) {
  DCHECK(kind <= ListenerKind::kUnix);
  Core& core = engine_->core;
  const int fd = socket.fd();
  const Subnets& subnets = core.settings.priority_subnets;
  const bool priority = !subnets.empty() && subnets.contains(peer_of(fd).ip);
  const bool lacks_descriptors = is_reserved_descriptor(core, fd, priority);
  if (lacks_descriptors || is_at_maxclients(priority)) engine_->held.abandon_one_ended();
  const bool at_maxclients = is_at_maxclients(priority);
  if (lacks_descriptors && !at_maxclients && !std::exchange(logged_open_files_limit_, true)) {
    core.log(
        LogLevel::kWarning,
        "Refusing clients below maxclients because few file descriptors are left. Increase 'ulimit -n'.");
  }
  const bool is_full = at_maxclients || lacks_descriptors;
  const bool in_reserve = is_full && core.commits.enabled && kind != ListenerKind::kUnix &&
                          make_room_in_reserve(at_maxclients, lacks_descriptors);
  if (is_full && !in_reserve) {
    // A TLS client cannot read a reply before the handshake.
    if (kind != ListenerKind::kTls) refuse_for_maxclients(socket);
    count_rejection(priority);
    return nullptr;
  }
  if (kind == ListenerKind::kTls) {
    std::unique_ptr<Transport> transport = transports_->accept(fd);
    if (transport == nullptr) return nullptr;
    socket.wrap(std::move(transport));
  }
  auto c = create(std::move(socket));
  if (core.busy != nullptr) first_id_while_busy_ = std::min(first_id_while_busy_, c->id);
  c->loopback = loopback;
  c->flags.unix_socket = kind == ListenerKind::kUnix;
  c->flags.priority = priority;
  c->handshaking = kind == ListenerKind::kTls;
  set_default_user(core, *c);
  c->reply.resp = static_cast<uint8_t>(core.settings.client_default_resp);
  core.counters.connections_received++;
  if (!c->handshaking && refuse_if_protected(*c)) {
    destroy(std::move(c));
    return nullptr;
  }
  Connection* const added = insert(std::move(c));
  if (added != nullptr && in_reserve) reserve_.add(*added);
  if (added != nullptr && core.logs(LogLevel::kVerbose)) {
    core.log(LogLevel::kVerbose, "Accepted %s", added->peer_address().c_str());
  }
  return added;
}

int ConnectionTable::connect_local() {
  int ends[2];
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends) != 0) return -errno;
  // A client that was refused reads the error from its end of the socket pair.
  if (Connection* c = admit(Socket(ends[0]), ListenerKind::kUnix, true)) {
    c->user = nullptr;
    c->db = 0;
    c->flags.authenticated = c->flags.ever_authenticated = true;
    c->reply.resp = 2;
  }
  return ends[1];
}

Connection& ConnectionTable::connect_in_process(std::unique_ptr<Transport> transport) {
  Socket socket;
  socket.wrap(std::move(transport));
  auto c = create(std::move(socket));
  c->in_process = c->loopback = true;
  c->flags.unix_socket = true;
  c->flags.authenticated = c->flags.ever_authenticated = true;
  engine_->core.counters.connections_received++;
  return *insert(std::move(c));
}

Connection* ConnectionTable::adopt(Socket socket, std::deque<std::string> received,
                                   const std::function<void(Client&)>& prepare) {
  auto c = create(std::move(socket));
  for (const std::string& piece : received) c->buffered_bytes += piece.size();
  c->loopback = peer_of(c->socket.fd()).loopback();
  c->buffered = std::move(received);
  c->flags.authenticated = c->flags.ever_authenticated = true;
  prepare(*c);
  Connection* const added = insert(std::move(c));
  if (added != nullptr && added->may_have_buffered_input()) {
    events_.mark_unread(*added);
    poller_->wake();
  }
  return added;
}

bool ConnectionTable::is_protected() const {
  return engine_->core.settings.protected_mode && engine_->core.users.standard().nopass;
}

bool ConnectionTable::refuses_account(const SocketAddress& peer, const SocketAddress& local) {
  if (!serves_own_account_only_ || !is_protected()) return false;
  const PeerAccount account = account_of_peer(peer, local);
  if (account == PeerAccount::kUnknown && !std::exchange(logged_unknown_account_, true)) {
    engine_->core.log(
        LogLevel::kWarning,
        "WARNING: The kernel does not tell which account a connection comes from, so every local "
        "account can use this server. Give it a password.");
  }
  return account == PeerAccount::kOther;
}

bool ConnectionTable::refuses_account(int fd) {
  if (!serves_own_account_only_ || !refuses_account(peer_of(fd), local_of(fd))) return false;
  // A client that has closed its connection reads no error.
  if (unread_bytes(fd) > 0 && !std::exchange(logged_other_account_, true)) {
    engine_->core.log(LogLevel::kWarning,
                      "Refused the requests of another account, or of a client that had already closed its "
                      "connection. To admit those, give the server the option password.");
  }
  return true;
}

bool ConnectionTable::refuse_if_protected(Connection& c) {
  if (!is_protected() || c.flags.unix_socket) return false;
  if (!c.peer_is_loopback()) {
    send_refusal(c.socket, kProtectedMode);
  } else if (refuses_account(c.socket.fd())) {
    send_refusal(c.socket, "-" + std::string(kOtherAccountError) + "\r\n");
  } else {
    return false;
  }
  engine_->core.counters.connections_rejected++;
  return true;
}

void ConnectionTable::collect_handshakes() {
  handshakes_.collect([this](Connection& c, Transport::Handshake step) {
    if (step == Transport::Handshake::kFailed) return fail_handshake(c, c.socket.transport()->error());
    // The socket may have become writable while the handshake step ran on another thread.
    if (c.writing) events_.watch(c);
    events_.watch_unsent(c);
    if (step == Transport::Handshake::kDone) finish_handshake(c);
  });
}

void ConnectionTable::finish_handshake(Connection& c) {
  Core& core = engine_->core;
  const PeerIdentity peer = transports_->identify(*c.socket.transport());
  if (!peer.refusal.empty()) return fail_handshake(c, peer.refusal);
  c.handshaking = false;
  if (refuse_if_protected(c)) return close(c);
  // A password may have been set since accept(). The client then passes the protected mode check above, so it
  // must not stay authenticated: authentication is decided again.
  c.flags.ever_authenticated = false;
  set_default_user(core, c);
  if (!peer.names.empty()) authenticate_by_certificate(core, c, peer.names);
  // Requests may have arrived with the last handshake message.
  events_.mark_unread(c);
}

void ConnectionTable::fail_handshake(Connection& c, const std::string& reason) {
  engine_->core.log(LogLevel::kWarning, "Error accepting a client connection: %s (addr=%s laddr=%s)",
                    reason.c_str(), c.peer_address().c_str(), c.local_address().c_str());
  close(c);
}

Connection* ConnectionTable::find(uint64_t id) const {
  const auto it = connections_.find(id);
  return it == connections_.end() || it->second->closing ? nullptr : it->second.get();
}

void ConnectionTable::close(Connection& c) {
  c.flags.close_asap = true;
  if (c.closing) return;
  c.closing = true;
  c.slot.id = 0;
  closed_.push_back(c.id);
  engine_->core.clients.erase(c.id);
  if (c.flags.priority) engine_->core.priority_clients--;
  engine_->core.client_memory.forget(c);
  if (c.suspended) engine_->core.blocked_clients--;
  c.suspended = false;
  ended_.remove(c);
  if (c.flags.in_reserve) {
    reserve_.remove(c);
    if (!c.flags.replica) count_rejection(c.flags.priority);
  }
  engine_->forget(c);
  events_.stop_watching(c);
  handler_->on_close(c);
  if (c.handshaking) handshakes_.cancel(c);
  if (!turn_.running) poller_->wake();
}

void ConnectionTable::drop_requests(Connection& c) {
  engine_->core.counters.dropped_clients++;
  close(c);
}

bool ConnectionTable::has_delayed_requests(const Connection& c) const {
  const Core& core = engine_->core;
  if (c.is_replication_link() || c.needs_authentication(core.settings.auth_required) ||
      c.resumed != nullptr || c.flags.close_after_reply) {
    return false;
  }
  const bool more = c.saved.size() > 1 || c.turn_requests > 0 || c.has_delayed_input();
  if (!c.suspended) return more;
  switch (c.blocked) {
    case Blocked::kNo:
    case Blocked::kPostponed:
      return true;
    case Blocked::kSlices:
      return c.sliced.queued || more;
    case Blocked::kTask:
      return more;
    case Blocked::kKeys:
    case Blocked::kReplicas:
      return more && c.end.is_peer_gone();
  }
  return false;
}

void ConnectionTable::lose_peer(Connection& c) {
  if (c.is_paused()) return drop_requests(c);
  if (!has_delayed_requests(c)) return close(c);
  if (c.end.is_peer_gone()) return;
  c.end.advance(ConnectionEnd::Event::kPeerLost);
  c.flags.reply_off = true;
  ended_.add(c);
  c.writing = false;
  events_.watch(c);
  // The read that follows the last request closes the connection.
  events_.mark_unread(c);
  if (!turn_.running) poller_->wake();
}

void ConnectionTable::erase(uint64_t id) {
  auto entry = connections_.extract(id);
  CHECK(!entry.empty());
  unregister_client(engine_->core, *entry.mapped());
  destroy(std::move(entry.mapped()));
}

void ConnectionTable::free_closed() {
  for (const uint64_t id : closed_) erase(id);
  closed_.clear();
}

bool ConnectionTable::release_closed_while_busy(const Connection* busy) {
  bool released = false;
  std::erase_if(closed_, [&](uint64_t id) {
    Connection& c = *connections_.at(id);
    if (&c == busy) return false;
    released |= c.socket.fd() >= 0;
    c.socket.close();
    if (id < first_id_while_busy_) return false;
    erase(id);
    return true;
  });
  return released;
}

void ConnectionTable::verify() const {
  const Core& core = engine_->core;
  CHECK(connections_.size() == core.clients.size());
  CHECK(connections_.size() + free_slots_.size() == slots_.size());
  size_t suspended = 0;
  for (const auto& [id, c] : connections_) {
    CHECK(c->handle.get() == c.get() && core.clients.contains(id));
    CHECK(c->suspended || (c->saved.empty() && c->blocked == Blocked::kNo));
    CHECK(c->suspended || c->delay.reason == Delay::kNone);
    CHECK(!c->suspended || c->channel == nullptr);
    if (c->suspended) suspended++;
  }
  CHECK(core.blocked_clients == suspended);
  verify_clients(core);
}

bool ConnectionTable::enforce_input_limit(Connection& c) {
  Core& core = engine_->core;
  if (c.closing) return true;
  if (c.is_replication_source()) return false;
  const size_t used =
      c.parser.held() + c.buffered_bytes + (c.transaction == nullptr ? 0 : c.transaction->bytes);
  auto limit = static_cast<size_t>(core.settings.client_query_buffer_limit);
  if (c.needs_authentication(core.settings.auth_required)) {
    // Updated now, so that no command of this turn evicts keys to make room for this input.
    core.client_memory.update(c);
    const bool crowded = core.client_memory.unauthenticated_bytes() > kMaxUnauthenticatedMemory;
    limit = crowded ? kOrdinaryAuthInput : kMaxUnauthenticatedInput;
  }
  if (used <= limit) return false;
  core.log(LogLevel::kWarning, "Closing client that reached max query buffer length: %s",
           client_info(core, c, core.settings.hide_user_data_from_log).c_str());
  core.counters.query_buffer_limit_disconnections++;
  close(c);
  return true;
}

void ConnectionTable::measure_touched() {
  Core& core = engine_->core;
  for (const ConnectionHandle handle : touched_) {
    Connection* const c = handle.get();
    if (c != nullptr && c != core.executing()) core.client_memory.update(*c);
  }
}

void ConnectionTable::limit_client_memory() {
  for (const ConnectionHandle handle : touched_) {
    Connection* const c = handle.get();
    if (c == nullptr) continue;
    c->touched = false;
    if (c->delay.reason != Delay::kNone) [[unlikely]]
      engine_->core.delays.set(&c->delay, {c->delay.reason, c->waiting_input()});
    engine_->core.client_memory.update(*c);
  }
  touched_.clear();
  engine_->client_limits.evict_clients();
}

}  // namespace kvasir
