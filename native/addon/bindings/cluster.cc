// Implements src/native/cluster.ts.
#include <algorithm>
#include <unordered_map>
#include <utility>

#include "base/system/clock.h"
#include "engine/cluster/group.h"
#include "engine/cluster/redirect.h"
#include "engine/cluster/slot_databases.h"
#include "generated.h"
#include "search/commands/abandonment.h"
#include "search/index/definitions.h"

namespace kvasir::js {

namespace {

std::unordered_map<int, int> nodes_by_slot(const std::vector<int>& pairs) {
  std::unordered_map<int, int> nodes;
  for (size_t i = 0; i + 1 < pairs.size(); i += 2) nodes[pairs[i]] = pairs[i + 1];
  return nodes;
}

// A node's position in the map can change while its slots stay.
bool shard_has_same_slots(const ClusterMap::State& a, const ClusterMap::State& b) {
  const auto is_ours = [](const ClusterMap::State& map) {
    return [&map](int owner) { return owner != ClusterMap::kNobody && owner == map.primary; };
  };
  return std::ranges::equal(a.owners, b.owners, {}, is_ours(a), is_ours(b));
}

}  // namespace

void ClusterBinding::set_map(const ClusterMapState& map) {
  if (map.owners.ElementLength() != kSlotCount) throw Napi::Error::New(env, "owners must cover all slots");
  const std::vector<NodeEndpoints>& previous = core.cluster.state().nodes;
  if (map.kept_nodes < 0 || std::cmp_greater(map.kept_nodes, previous.size()))
    throw Napi::Error::New(env, "the previous map has fewer nodes");
  ClusterMap::State state;
  state.nodes.reserve(static_cast<size_t>(map.kept_nodes) + (map.endpoints.size() / 4));
  state.nodes.assign(previous.begin(), previous.begin() + map.kept_nodes);
  const std::vector<Utf8>& endpoints = map.endpoints;
  for (size_t i = 0; i + 3 < endpoints.size(); i += 4) {
    state.nodes.push_back(
        {endpoints[i].text, endpoints[i + 1].text, endpoints[i + 2].text, endpoints[i + 3].text});
  }
  state.owners.assign(map.owners.Data(), map.owners.Data() + kSlotCount);
  state.migrating = nodes_by_slot(map.migrating);
  state.importing = nodes_by_slot(map.importing);
  state.myself = map.myself;
  state.primary = map.primary;
  state.up = map.up;
  state.served_databases = map.served_databases.value_or(0);
  if (core.commits.enabled && !shard_has_same_slots(state, core.cluster.state()))
    engine.held.changed_keys.mark_all();
  if (core.keyspace.clustered())
    apply_cluster_state(core, engine.waits, engine.sweeper, std::move(state));
  else
    apply_group_state(core, engine.waits, std::move(state));
  if (core.keyspace.whole.any()) reactor.router().retry_waiting();
}

Number ClusterBinding::clock_ms() { return mono_ms(); }

void ClusterBinding::set_write_lease(int64_t writes_until, int64_t replies_until) {
  const auto time = [](int64_t ms) { return ms < 0 ? WriteLease::kUnlimited : ms; };
  core.write_lease = {.writes_until_ms = time(writes_until), .replies_until_ms = time(replies_until)};
  core.pauses.end(PauseReason::kWriteLease);
  core.update_pauses();
}

std::string ClusterBinding::index_digest(int db, const std::string& name) {
  const search::LiveIndex* const index = core.search->find(db, name);
  return index == nullptr ? "" : search::digest_of(*index);
}

std::string ClusterBinding::index_version(int db) { return search::version_of(*core.search, db); }

std::string ClusterBinding::index_definitions(int db) { return search::encode_definitions(*core.search, db); }

bool ClusterBinding::is_query_abandoned(uint64_t client_id, int64_t age_ms) {
  return search::is_abandoned(core, client_id, static_cast<uint64_t>(age_ms) * 1000);
}

Number ClusterBinding::count_keys(int slot) { return core.keyspace.keys_in_slot(slot); }

std::vector<int> ClusterBinding::slots_with_keys(const std::vector<int>& ranges) {
  std::vector<int> found;
  for (size_t i = 0; i + 1 < ranges.size(); i += 2) {
    for (int slot = ranges[i]; slot <= ranges[i + 1]; slot++) {
      if (engine.sweeper.has_data(slot)) found.push_back(slot);
    }
  }
  return found;
}

bool ClusterBinding::has_keys() {
  for (int i = 0; i < core.keyspace.databases(); i++) {
    if (core.keyspace.db(i).size() > 0) return true;
  }
  return false;
}

void ClusterBinding::sweep(const std::vector<int>& slots) {
  for (const int slot : slots) engine.sweeper.sweep(slot);
}

void ClusterBinding::finish_sweeps() {
  engine.sweeper.finish([](int /*slot*/) { return true; });
}

void ClusterBinding::set_hidden(const std::vector<int>& slots, bool hidden) {
  // Keys left over from when this node last owned the slots must not mix with the imported ones.
  if (hidden) engine.sweeper.finish([&](int slot) { return std::ranges::find(slots, slot) != slots.end(); });
  for (const int slot : slots) {
    hide_slot(core.keyspace, slot, hidden);
    core.accepted_slots.reset(static_cast<size_t>(slot));
  }
}

void ClusterBinding::accept_import(const std::vector<int>& slots) {
  for (const int slot : slots) core.accepted_slots.set(static_cast<size_t>(slot));
}

LoadedSlots ClusterBinding::loaded_slots() {
  const ChangingSlots& slots = engine.loading.slots();
  LoadedSlots loaded{.imports = {}, .open = slots.open};
  for (const SlotImport& one : slots.imports) {
    std::vector<int> ends;
    for (const auto& [first, last] : one.ranges) ends.insert(ends.end(), {first, last});
    loaded.imports.push_back({.name = one.name, .slots = std::move(ends)});
  }
  return loaded;
}

void ClusterBinding::replicate_command() {
  if (const Call* call = core.running_call()) call->propagation().force_to_replicas();
}

void ClusterBinding::propagate_command() {
  if (const Call* call = core.running_call()) call->propagation().force();
}

void ClusterBinding::propagate(const std::vector<std::string>& argv) {
  engine.propagator.record_control(std::vector<Slice>(argv.begin(), argv.end()));
}

std::string ClusterBinding::lock_file(const std::string& path) { return kept.cluster_lock.take(path); }

}  // namespace kvasir::js
