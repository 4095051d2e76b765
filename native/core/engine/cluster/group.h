// A node of a failover group (docs/guides/group.md). Its map (state/cluster/cluster_map.h) has no slots: it
// names the node, the primary, and whether the node may serve data.
#pragma once

#include <string>

#include "state/core.h"

namespace kvasir {

class Waits;

class Core;

inline bool is_in_group(const Core& core) {
  return core.cluster.state().myself != ClusterMap::kNobody && !core.keyspace.clustered();
}

// The control plane chooses this server's primary.
inline bool has_topology(const Core& core) { return core.keyspace.clustered() || is_in_group(core); }

inline bool leads_group(const Core& core) { return core.cluster.up() && core.cluster.primary(); }

enum class GroupRoute : uint8_t { kHere, kRedirect, kUnavailable };

// What a node that is not the serving primary does with a request that has these flags.
GroupRoute route_in_group(const Core& core, const Client& c, uint64_t flags);
std::string group_redirect(const Core& core, const Client& c);
// Closes a client of a group after its pending replies, because it looks for the primary only when its
// connection ends. Returns false outside a group, and for a client that stays.
bool dismiss_from_group(const Core& core, Client& c);

// The command has not run. src/http/rest/failover.ts recognizes this text.
inline constexpr const char* kNotServing =
    "MASTERDOWN This node of a group does not serve data. See INFO group.";

// A connection of some node's rest-port. It outlasts a demotion, and gets kNotServing for every command after
// its login, which it then sends to the next primary. It is known by its name, because its user may not be
// allowed to run CLIENT CAPA.
bool is_rest_link(const Core& core, const Client& c);
// Installs a new view of the group. A node that stops being the serving primary closes its clients.
void apply_group_state(Core& core, Waits& waits, ClusterMap::State state);

}  // namespace kvasir
