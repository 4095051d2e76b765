// Implements src/native/links.ts.
#include "generated.h"
#include "keyspace/keyspace_loader.h"
#include "net/replication/payload_sinks.h"

namespace kvasir::js {

std::variant<int, std::string> LinksBinding::open(const LinkTarget& to) {
  OutboundLink::Target target;
  target.addresses.assign(to.addresses.begin(), to.addresses.end());
  target.port = to.port;
  target.source = to.source;
  target.mptcp = to.mptcp;
  target.keepalive_s = to.keepalive;
  if (to.tls) target.secure = reactor.connections().transports();
  int id = 0;
  std::string error = reactor.links().open(std::move(target), &id);
  if (!error.empty()) return error;
  return id;
}

void LinksBinding::close(int id) { reactor.links().close(id); }

void LinksBinding::write(int id, const std::string& bytes) {
  if (OutboundLink* link = reactor.links().find(id)) link->write(bytes);
}

void LinksBinding::read_line(int id) {
  if (OutboundLink* link = reactor.links().find(id)) link->read_line();
}

void LinksBinding::buffer(int id, uint64_t limit) {
  if (OutboundLink* link = reactor.links().find(id)) link->buffer(limit);
}

void LinksBinding::receive_file(int id, int fd, uint64_t length, const std::string& mark) {
  auto sink = std::make_unique<FileSink>(fd);
  if (OutboundLink* link = reactor.links().find(id)) link->receive({length, mark}, std::move(sink));
}

bool LinksBinding::receive_and_load(int id, const PushedLoadOptions& options, uint64_t length,
                                    const std::string& mark) {
  OutboundLink* link = reactor.links().find(id);
  if (link == nullptr || engine.loading.active()) return false;
  Loading::Pushed how;
  how.options.empty_first = options.empty;
  how.options.empty_lazily = options.empty_lazily;
  // Valkey omits the checksum only in transfers with an EOF mark.
  how.options.skip_checksum = link->over_tls() && !mark.empty();
  how.options.drop_expired = false;
  how.options.from_file = false;
  how.options.from_primary = true;
  how.aside = options.aside;
  how.serving = options.serving;
  how.total = length;
  engine.loading.begin_pushed(how);
  link->receive({length, mark}, std::make_unique<LoaderSink>(&engine.loading));
  return true;
}

void LinksBinding::cancel_load() { engine.loading.cancel(); }

std::vector<std::string> LinksBinding::loaded_libraries() { return engine.loading.staged_libraries(); }

void LinksBinding::swap_in_loaded() { engine.loading.swap_in_staged(); }

void LinksBinding::discard_loaded() { engine.loading.discard_staged(); }

void LinksBinding::clear_dataset(bool lazily) {
  KeyspaceLoader(core.keyspace).clear(lazily);
  core.libraries.clear();
}

std::optional<LinkProgress> LinksBinding::progress(int id) {
  const OutboundLink* link = reactor.links().find(id);
  if (link == nullptr) return std::nullopt;
  return LinkProgress{
      .received = link->received(), .buffered = link->buffered(), .idle = seconds_since(link->last_read_s())};
}

uint64_t LinksBinding::convert_to_primary(int id, int db) {
  return reactor.links().convert_to_primary(id, db);
}

std::optional<PrimaryClient> LinksBinding::primary() {
  const Client* c = core.replication.primary;
  if (c == nullptr) return std::nullopt;
  return PrimaryClient{.id = c->id,
                       .idle = seconds_since(c->last_interaction_s),
                       .ahead = engine.primary_stream.unapplied_bytes()};
}

void LinksBinding::acknowledge() { engine.primary_stream.acknowledge(); }

}  // namespace kvasir::js
