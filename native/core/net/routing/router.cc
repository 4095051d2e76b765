#include "net/routing/router.h"

#include <sys/resource.h>

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>

#include "base/system/clock.h"
#include "engine/database_ports.h"
#include "net/routing/relay_header.h"
#include "net/sockets/address.h"
#include "state/clients/auth.h"

namespace kvasir {

namespace {

// How long a relay waits for a former target that sends nothing. Its host may be lost.
constexpr uint64_t kFormerTargetSilenceUs = 100'000;
// How often the waiting sockets try a target that has refused them.
constexpr uint64_t kRetryUs = 250'000;
// Left for files, links and the clients of the server's own port.
constexpr int64_t kSpareDescriptors = 64;
constexpr int64_t kWarningIntervalS = 60;

constexpr const char* kPortDenied =
    "DENIED Running in protected mode because protected mode is enabled and no password is set for the "
    "default user.";
constexpr const char* kNoPrimary = "MASTERDOWN The group has no primary that this node can reach.";
constexpr const char* kNoOwner = "MASTERDOWN The database has no owner that this node can reach.";

int64_t first_spare_descriptor() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return INT64_MAX;
  return static_cast<int64_t>(std::min<rlim_t>(limit.rlim_cur, INT64_MAX)) - kSpareDescriptors;
}

bool is_loopback_ip(const std::string& ip) { return SocketAddress{.ip = ip, .path = {}}.loopback(); }
bool is_ipv6(const std::string& ip) { return ip.find(':') != std::string::npos; }
bool is_link_local(const std::string& ip) { return ip.starts_with("fe80:"); }

ListenerKind kind_of(RoutedPort port) { return port.tls ? ListenerKind::kTls : ListenerKind::kTcp; }

void refuse_client(UnreadClient client, const char* error) {
  // A TLS client cannot read a reply before its handshake.
  if (!client.port.tls) send_refusal(client.socket, "-" + std::string(error) + "\r\n");
  client.socket.discard_input();
}

void refuse_for_no_target(UnreadClient client) {
  const char* const error = client.port.is_database_port() ? kNoOwner : kNoPrimary;
  refuse_client(std::move(client), error);
}

// A client of a database's port gets no reply, as from a standalone server that is down. Libraries connect
// again after that, but take an error reply to their handshake as fatal.
void close_waiting_client(Core& core, int64_t* next_warning_s, UnreadClient client) {
  if (!client.port.is_database_port()) return refuse_for_no_target(std::move(client));
  client.socket.discard_input();
  if (mono_us() < client.deadline_us || core.mono_s < *next_warning_s) return;
  *next_warning_s = core.mono_s + kWarningIntervalS;
  core.log(LogLevel::kWarning,
           "Closing the waiting clients of database %d, because it has no owner that this node can reach.",
           client.port.database);
}

// The address from which a client's connection to `address` comes; "" leaves it to the kernel. The primary
// trusts loopback connections: in protected mode, and for DEBUG and protected parameters. So a client from
// another host keeps the address at which it reached this node, if the primary may be on loopback and
// that address can reach it.
std::string source_address(const RouteNode& target, const std::string& configured, const std::string& address,
                           const UnreadClient& client) {
  const bool is_name = address != target.host;
  if (!client.loopback && (is_name || is_loopback_ip(address))) {
    std::string reached = local_of(client.socket.fd()).ip;
    if (is_ipv6(reached) == is_ipv6(address) && !is_link_local(reached)) return reached;
  }
  const bool is_usable = !configured.empty() && is_ipv6(configured) == is_ipv6(address) &&
                         (client.loopback || !is_loopback_ip(configured));
  return is_usable ? configured : "";
}

}  // namespace

Router::Router(Core* core, Poller* poller, ConnectionTable* connections, Dismissals* dismissals)
    : core_(*core),
      poller_(*poller),
      connections_(*connections),
      dismissals_(*dismissals),
      relays_(poller, [this](Relay& relay) { end_relay(relay); }),
      waiting_(poller, [this](UnreadClient client) {
        close_waiting_client(core_, &next_warning_s_, std::move(client));
      }) {}

void Router::set_routes(Routes routes) {
  dismiss_connections(routes);
  routes_ = std::move(routes);
  retry_waiting();
}

void Router::retry_waiting() {
  release_waiting();
  update_due();
  poller_.wake();
}

bool Router::leads_here(RoutedPort port) const {
  if (port.is_database_port()) return serves_database(core_, port.database);
  const RouteNode* const target = routes_.target_of(port);
  return target != nullptr && target->is_self;
}

Connection* Router::accept(Socket socket, RoutedPort port, bool loopback) {
  UnreadClient client{std::move(socket), port, loopback, mono_us() + routes_.patience_us};
  const char* refusal = nullptr;
  if (!loopback && connections_.is_protected()) {
    refusal = kPortDenied;
  } else if (connections_.refuses_account(client.socket.fd())) {
    refusal = kOtherAccountError;
  } else if (is_full(client.socket)) {
    refusal = kMaxClientsError;
  }
  if (refusal != nullptr) {
    core_.counters.connections_rejected++;
    refuse_client(std::move(client), refusal);
    return nullptr;
  }
  Connection* const served = route(std::move(client));
  update_due();
  return served;
}

bool Router::take_header(Connection& c, bool ended) {
  const int fd = c.socket.fd();
  std::array<char, RelayHeader::kMaxBytes> input{};
  const ssize_t n = recv(fd, input.data(), input.size(), MSG_PEEK);
  const RelayHeader header = RelayHeader::parse({input.data(), static_cast<size_t>(std::max<ssize_t>(n, 0))});
  if (header.kind == RelayHeader::Kind::kIncomplete && !ended) return false;
  c.awaits_header = false;
  if (header.kind != RelayHeader::Kind::kComplete) return true;
  recv(fd, input.data(), header.bytes, 0);
  // The answer precedes a TLS handshake, so it bypasses the socket's transport.
  const auto answer = [fd](std::string_view text) { send(fd, text.data(), text.size(), MSG_NOSIGNAL); };
  const int db = header.database;
  if (db >= core_.keyspace.databases() || !core_.keyspace.whole.contains(db)) {
    answer("-ERR Database " + std::to_string(db) +
           " is not whole on its owner. Give all nodes the same first-whole-database\r\n");
  } else if (serves_database(core_, db)) {
    enter_database_port(core_, c, db);
    answer({&RelayHeader::kAccepted, 1});
    return true;
  }
  c.socket.discard_input();
  connections_.close(c);
  return false;
}

// The kernel hands out the lowest free descriptor, so all below the accepted one are in use. Each waiting
// client may yet need a second one.
bool Router::is_full(const Socket& accepted) const {
  return std::cmp_greater_equal(relays_.size() + waiting_.size(), core_.settings.maxclients) ||
         accepted.fd() + static_cast<int64_t>(waiting_.size()) >= first_spare_descriptor();
}

Connection* Router::route(UnreadClient client) {
  const RoutedPort port = client.port;
  if (port.is_database_port() && leads_here(port)) return serve_database(std::move(client));
  const RouteNode* const target = routes_.target_of(port);
  // On the primary, its addresses only decide whether a client on loopback counts as local.
  const bool needs_addresses = !leads_here(port) || client.loopback;
  if (target == nullptr || (target->addresses.empty() && needs_addresses) ||
      (target->is_self && port.is_database_port())) {
    waiting_.add(std::move(client));
  } else if (target->port_for(port) == 0) {
    refuse_for_no_target(std::move(client));
  } else if (target->is_self) {
    return serve_as_primary(std::move(client), *target);
  } else {
    relay(std::move(client), *target);
  }
  return nullptr;
}

void Router::release_waiting() {
  retry_us_ = mono_us() + kRetryUs;
  if (routes_.nodes.empty() && !core_.keyspace.whole.any()) return;
  waiting_.release([this](UnreadClient client) { route(std::move(client)); });
}

Connection* Router::serve_database(UnreadClient client) {
  Connection* const c = connections_.admit(std::move(client.socket), kind_of(client.port), client.loopback);
  if (c != nullptr) enter_database_port(core_, *c, client.port.database);
  return c;
}

// The client counts as local only if a relay to this node's address would. Its rights thus do not depend on
// whether the node that it reaches is the primary.
Connection* Router::serve_as_primary(UnreadClient client, const RouteNode& self) {
  const auto is_reached_on_loopback = [&] {
    const std::string& address = self.addresses.front();
    const std::string source = source_address(self, routes_.source, address, client);
    return is_loopback_ip(source.empty() ? address : source);
  };
  const bool is_local = client.loopback && is_reached_on_loopback();
  Connection* const c = connections_.admit(std::move(client.socket), kind_of(client.port), is_local);
  if (c != nullptr) c->from_failover_port = true;
  return c;
}

void Router::relay(UnreadClient client, const RouteNode& target) {
  RelayDestination to{.routes = {},
                      .port = target.port_for(client.port),
                      .keepalive_s = core_.settings.tcp_keepalive_s,
                      .timeout_s = core_.settings.timeout_s,
                      .first_spare_descriptor = first_spare_descriptor()};
  for (const std::string& address : target.addresses) {
    std::string source = source_address(target, routes_.source, address, client);
    if (client.loopback || source.empty() || !is_loopback_ip(source))
      to.routes.push_back({address, std::move(source)});
  }
  if (to.routes.empty()) return refuse_for_no_target(std::move(client));
  relays_.add(std::move(client), std::move(to));
}

void Router::end_relay(Relay& relay) {
  if (relay.is_abandoned()) core_.counters.dropped_clients++;
  if (relay.is_abandoned() || relay.has_connected()) return;
  if (relay.shortage() == Relay::Shortage::kDescriptor) {
    core_.counters.connections_rejected++;
    return refuse_client(relay.take_client(), kMaxClientsError);
  }
  if (relay.shortage() == Relay::Shortage::kSourcePort && core_.mono_s >= next_warning_s_) {
    next_warning_s_ = core_.mono_s + kWarningIntervalS;
    core_.log(LogLevel::kWarning,
              "No source port is free to relay a client to the primary. Set sysctl net.ipv4.tcp_timestamps "
              "to 1, and widen net.ipv4.ip_local_port_range.");
  }
  waiting_.add(relay.take_client());
}

// The clients of a database that this server has served are dismissed by engine/database_ports.h.
void Router::dismiss_connections(const Routes& next) {
  const auto former_target = [&](RoutedPort port) -> const RouteNode* {
    const RouteNode *const before = routes_.target_of(port), *const after = next.target_of(port);
    return before != nullptr && after != nullptr && before->is_same_server(*after, port) ? nullptr : before;
  };
  const auto silence_us = [&](RoutedPort port) -> std::optional<uint64_t> {
    const RouteNode* const former = former_target(port);
    if (former == nullptr) return std::nullopt;
    // A former owner that still runs closes each connection after its last reply.
    const bool will_close =
        port.is_database_port() && std::ranges::any_of(next.nodes, [&](const RouteNode& node) {
          return node.is_up && node.is_same_server(*former, port);
        });
    return will_close ? routes_.patience_us : kFormerTargetSilenceUs;
  };
  relays_.dismiss(silence_us, dismissal_limit_us());
  connections_.for_each([&](Connection& c) {
    if (!c.closing && c.from_failover_port && former_target({.tls = c.over_tls()}) != nullptr)
      dismissals_.dismiss(c);
  });
}

uint64_t Router::dismissal_limit_us() const { return std::max(routes_.patience_us, Dismissals::kPatienceUs); }

// A primary may hold a reply until it has removed a failed replica, which takes up to the node timeout.
void Router::drain_sockets() {
  relays_.dismiss([this](RoutedPort /*port*/) { return routes_.patience_us; }, dismissal_limit_us());
  waiting_.expire(UINT64_MAX);
  update_due();
  poller_.wake();
}

void Router::drop_sockets() {
  relays_.drop();
  waiting_.expire(UINT64_MAX);
  update_due();
}

void Router::run(uint64_t until_us) {
  if (due_us_ != 0) {
    const uint64_t now_us = mono_us();
    waiting_.expire(now_us);
    if (retry_us_ <= now_us) release_waiting();
  }
  relays_.run(until_us);
  update_due();
  if (relays_.has_work()) poller_.wake();
}

void Router::update_due() {
  const bool has_waiting = waiting_.size() > 0;
  due_us_ = 0;
  for (const uint64_t due_us :
       {relays_.due_us(), has_waiting ? waiting_.due_us() : 0, has_waiting ? retry_us_ : 0}) {
    if (due_us != 0 && (due_us_ == 0 || due_us < due_us_)) due_us_ = due_us;
  }
}

}  // namespace kvasir
