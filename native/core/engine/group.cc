#include "engine/group.h"

#include <utility>
#include <vector>

#include "state/core.h"

namespace kvasir {

namespace {

// The write offset of a client that chose this node as the primary, but has not written. No write ends there.
constexpr uint64_t kWouldWrite = 1;

// The connection of an embedded server's call() cannot move to another node. It has no user.
bool is_embedder(const Client& c) { return c.user == nullptr; }

// A client in Sentinel mode looks for the primary again only when its connection ends. One that has not
// written may be a reader, a subscriber or an operator, so it stays until it tries to write.
void dismiss_writers(Core& core) {
  std::vector<Client*> waiting;
  for (const auto& [id, c] : core.clients) {
    if (c->flags.replica || c->flags.primary || c->flags.fake || c->flags.capa_redirect || is_embedder(*c))
      continue;
    const bool waits = c->blocked == Blocked::kKeys || c->blocked == Blocked::kReplicas;
    if (waits && !c->flags.readonly) {
      waiting.push_back(c);
    } else if (c->write_offset <= kWouldWrite) {
      c->write_offset = kWouldWrite;
    } else if (c->blocked == Blocked::kNo) {
      c->flags.close_after_reply = true;
      c->output_added();
    }
  }
  for (Client* c : waiting) core.hooks->close(*c);
}

}  // namespace

GroupRoute route_in_group(const Core& core, const Client& c, uint64_t flags) {
  const ClusterMap& map = core.cluster;
  const bool may_write = (flags & (kCmdWrite | kCmdMayReplicate)) != 0;
  const bool reads = (flags & kCmdReadonly) != 0;
  if (c.flags.capa_redirect) {
    const bool needs_primary = (flags & kCmdWrite) != 0 || (reads && !(c.flags.readonly && map.up()));
    const bool has_primary = map.state().primary != ClusterMap::kNobody && !map.primary();
    if (needs_primary) return has_primary ? GroupRoute::kRedirect : GroupRoute::kUnavailable;
  } else if (may_write && c.write_offset != 0 && !is_embedder(c) &&
             (core.keyspace.replica_read_only || !map.up())) {
    return GroupRoute::kDisconnect;
  }
  return map.up() || !(may_write || reads) ? GroupRoute::kHere : GroupRoute::kUnavailable;
}

std::string group_redirect(const Core& core, const Client& c) {
  const NodeEndpoints& primary = core.cluster.endpoints(core.cluster.state().primary);
  return "REDIRECT " + primary.of(c.over_tls(), c.over_ipv6());
}

void apply_group_state(Core& core, ClusterMap::State state) {
  const bool led = leads_group(core);
  core.cluster.set(std::move(state));
  if (led == leads_group(core) || !is_in_group(core)) return;
  if (led) return dismiss_writers(core);
  for (const auto& [id, c] : core.clients) {
    if (c->write_offset == kWouldWrite) c->write_offset = 0;
  }
}

}  // namespace kvasir
