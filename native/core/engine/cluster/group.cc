#include "engine/cluster/group.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "engine/database_ports.h"
#include "engine/waits.h"
#include "state/core.h"
#include "state/messaging/pubsub.h"

namespace kvasir {

namespace {

// The connection of an embedded server's call() cannot move to another node. It has no user.
bool is_embedder(const Client& c) { return c.user == nullptr; }

// It uses this node as a Sentinel, and waits to be told the next primary.
bool awaits_sentinel_events(const Client& c) {
  if (c.subscriptions == nullptr || c.subscriptions->total() == 0) return false;
  const auto& channels = c.subscriptions->of(TopicKind::kChannel);
  return channels.size() == c.subscriptions->total() && std::ranges::all_of(channels, [](const auto& one) {
           return one.first->name.starts_with('+') || one.first->name.starts_with('-');
         });
}

void dismiss_clients(Core& core, Waits& waits) {
  std::vector<Client*> dismissed, refused;
  for (const auto& [id, c] : core.clients) {
    // A command such as SHUTDOWN or GROUP LEAVE may have caused the demotion, and has yet to be answered.
    if (c->last_command == nullptr || c->blocked == Blocked::kTask || awaits_sentinel_events(*c)) continue;
    if (c->blocked == Blocked::kKeys && is_rest_link(core, *c)) refused.push_back(c);
    if (dismiss_from_group(core, *c)) dismissed.push_back(c);
  }
  for (Client* c : dismissed) waits.dismiss(*c);
  for (Client* c : refused) waits.reject(*c, kNotServing);
}

}  // namespace

bool is_rest_link(const Core& core, const Client& c) { return is_in_group(core) && c.name == "kvasir-rest"; }

bool dismiss_from_group(const Core& core, Client& c) {
  const bool replicates = c.flags.replica || c.flags.primary;
  if (!is_in_group(core) || replicates || c.flags.fake || c.flags.capa_redirect || is_embedder(c) ||
      is_rest_link(core, c))
    return false;
  c.flags.close_after_reply = true;
  return true;
}

GroupRoute route_in_group(const Core& core, const Client& c, uint64_t flags) {
  if (is_rest_link(core, c)) return (flags & kCmdNoAuth) != 0 ? GroupRoute::kHere : GroupRoute::kUnavailable;
  const ClusterMap& map = core.cluster;
  const bool may_write = (flags & (kCmdWrite | kCmdMayReplicate)) != 0;
  const bool reads = (flags & kCmdReadonly) != 0;
  if (c.flags.capa_redirect) {
    const bool needs_primary = (flags & kCmdWrite) != 0 || (reads && !(c.flags.readonly && map.up()));
    const bool has_primary = map.state().primary != ClusterMap::kNobody && !map.primary();
    if (needs_primary) return has_primary ? GroupRoute::kRedirect : GroupRoute::kUnavailable;
  }
  return map.up() || !(may_write || reads) ? GroupRoute::kHere : GroupRoute::kUnavailable;
}

std::string group_redirect(const Core& core, const Client& c) {
  const NodeEndpoints& primary = core.cluster.endpoints(core.cluster.state().primary);
  return "REDIRECT " + primary.of(c.over_tls(), c.over_ipv6());
}

void apply_group_state(Core& core, Waits& waits, ClusterMap::State state) {
  const bool led = leads_group(core);
  core.has_led_group |= led;
  core.cluster.set(std::move(state));
  dismiss_clients_of_lost_databases(core, waits);
  if (led && !leads_group(core)) dismiss_clients(core, waits);
}

}  // namespace kvasir
