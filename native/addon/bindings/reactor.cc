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
                                        int64_t mark, const ListenerKind& kind) {
  return listen_result(
      reactor.listeners().listen_tcp(host, port, backlog, mptcp, static_cast<uint32_t>(mark), kind));
}

ListenResult ReactorBinding::listen_unix(const std::string& path, int mode, const std::string& group,
                                         int backlog) {
  return listen_result(reactor.listeners().listen_unix(path, mode, group, backlog));
}

void ReactorBinding::close_listeners(const ListenerKind& kind) { reactor.listeners().close(kind); }

void ReactorBinding::lead_port_to(bool tls, int64_t patience_ms,
                                  const std::optional<PrimaryPortTarget>& target) {
  std::optional<PrimaryTarget> to;
  if (target) to = {target->host, target->port, target->is_self, target->addresses, target->source};
  reactor.primary_port(tls).lead_to(std::move(to), patience_ms);
}

Number ReactorBinding::close_blocked_clients_of(const std::string& ip) {
  int closed = 0;
  reactor.connections().for_each([&](Connection& c) {
    if (c.closing || c.dismissed || c.blocked != Blocked::kKeys || peer_of(c.socket.fd()).ip != ip) return;
    reactor.dismissals().dismiss(c);
    closed++;
  });
  return closed;
}

bool ReactorBinding::dismiss_slow_readers() { return reactor.dismissals().dismiss_slow_readers(); }

void ReactorBinding::drain_primary_port_clients() {
  for (const bool tls : {false, true}) reactor.primary_port(tls).drain_sockets();
}

void ReactorBinding::drop_primary_port_clients() { reactor.drop_primary_port_sockets(); }

PrimaryPortClients ReactorBinding::primary_port_clients() {
  const PrimaryPort &plain = reactor.primary_port(false), &secure = reactor.primary_port(true);
  return {.relayed = plain.relayed_clients() + secure.relayed_clients(),
          .waiting = plain.waiting_clients() + secure.waiting_clients()};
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
