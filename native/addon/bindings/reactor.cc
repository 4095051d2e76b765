// Implements src/native/reactor.ts.
#include "generated.h"
#include "net/sockets/address.h"
#include "state/clients/client_info.h"

namespace kvasir::js {

namespace {

ListenResult listen_result(const kvasir::ListenResult& r) {
  return {.port = r.port,
          .error = r.error,
          .error_number = -r.error_number,
          .family_missing = r.family_missing,
          .address_missing = r.address_missing};
}

}  // namespace

ListenResult ReactorBinding::listen_tcp(const std::string& host, int port, int backlog, bool mptcp,
                                        int64_t mark, const ListenerKind& kind,
                                        const std::optional<int>& database) {
  return listen_result(reactor.listeners().listen_tcp(host, port, backlog, mptcp, static_cast<uint32_t>(mark),
                                                      kind, database.value_or(RoutedPort::kAllDatabases)));
}

ListenResult ReactorBinding::listen_unix(const std::string& path, int mode, const std::string& group,
                                         int backlog) {
  return listen_result(reactor.listeners().listen_unix(path, mode, group, backlog));
}

void ReactorBinding::close_listeners(const ListenerKind& kind) { reactor.listeners().close(kind); }

void ReactorBinding::set_routes(const PortRoutes& given) {
  const auto check_node = [&](int index) {
    if (index < Routes::kNobody || std::cmp_greater_equal(index, given.nodes.size()))
      throw Napi::RangeError::New(env, "a route names no node");
    return index;
  };
  Routes routes;
  routes.primary = check_node(given.primary);
  routes.source = given.source;
  routes.patience_us = static_cast<uint64_t>(given.patience_ms) * 1000;
  for (const PortTarget& node : given.nodes)
    routes.nodes.push_back({node.host, node.port, node.tls_port, node.is_self, node.is_up, node.addresses});
  for (size_t i = 0; i + 1 < given.owners.size(); i += 2)
    routes.owners.emplace(given.owners[i], check_node(given.owners[i + 1]));
  reactor.router().set_routes(std::move(routes));
}

Number ReactorBinding::close_blocked_clients_of(const std::string& ip, bool only_database_ports) {
  int closed = 0;
  reactor.connections().for_each([&](Connection& c) {
    if (c.closing || c.dismissed || c.blocked != Blocked::kKeys || peer_of(c.socket.fd()).ip != ip) return;
    if (only_database_ports && !c.flags.on_database_port) return;
    reactor.dismissals().dismiss(c);
    closed++;
  });
  return closed;
}

bool ReactorBinding::dismiss_slow_readers() { return reactor.dismissals().dismiss_slow_readers(); }

void ReactorBinding::drain_routed_clients() { reactor.router().drain_sockets(); }

void ReactorBinding::drop_routed_clients() { reactor.router().drop_sockets(); }

RoutedClients ReactorBinding::routed_clients() {
  return {.relayed = reactor.router().relayed_clients(), .waiting = reactor.router().waiting_clients()};
}

int ReactorBinding::reserve_port() { return kept.reserved_port.take(); }

void ReactorBinding::serve_own_account_only(bool on) { reactor.connections().serve_own_account_only(on); }

bool ReactorBinding::refuses_account(const TcpEnds& ends) {
  return reactor.connections().refuses_account({.ip = ends.peer_ip, .port = ends.peer_port, .path = {}},
                                               {.ip = ends.local_ip, .port = ends.local_port, .path = {}});
}

void ReactorBinding::release_port() { kept.reserved_port.release(); }

int ReactorBinding::connect_local() { return reactor.connections().connect_local(); }

std::string ReactorBinding::describe_client(uint64_t client) {
  const auto it = core.clients.find(client);
  return it == core.clients.end() ? "" : client_identity(*it->second, core.settings.hide_user_data_from_log);
}

void ReactorBinding::cron(int64_t hz) { reactor.cron(hz); }

std::optional<std::variant<Number, std::monostate>> ReactorBinding::changes() {
  if (core.debug.cron_paused) return std::nullopt;
  if (core.is_loading() || core.is_loading_aside()) return std::monostate();
  return Number(core.keyspace.dirty());
}

void ReactorBinding::report_batch_end() { reactor.report_batch_end(); }

void ReactorBinding::halt() { reactor.halt(); }

void ReactorBinding::drop_connections() { reactor.drop_connections(); }

}  // namespace kvasir::js
