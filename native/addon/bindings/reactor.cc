// Implements src/native/reactor.ts.
#include "generated.h"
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
                                        int64_t mark, bool tls) {
  return listen_result(
      reactor.listeners().listen_tcp(host, port, backlog, mptcp, static_cast<uint32_t>(mark), tls));
}

ListenResult ReactorBinding::listen_unix(const std::string& path, int mode, const std::string& group,
                                         int backlog) {
  return listen_result(reactor.listeners().listen_unix(path, mode, group, backlog));
}

void ReactorBinding::close_listeners(const ListenerKind& kind) { reactor.listeners().close(kind); }

int ReactorBinding::reserve_port() { return kept.reserved_port.take(); }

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

void ReactorBinding::halt() { reactor.halt(); }

void ReactorBinding::drop_connections() { reactor.drop_connections(); }

}  // namespace kvasir::js
