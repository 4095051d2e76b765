#include "engine/cluster/redirect.h"

#include "commands/json_marks.h"
#include "engine/cluster/slot_sweeper.h"
#include "engine/database_ports.h"
#include "engine/scripting/scripts.h"
#include "engine/waits.h"
#include "state/core.h"
#include "state/requests/command_keys.h"
#include "state/requests/selected_database.h"

namespace kvasir {

namespace {

constexpr int kNoSlot = -1;
constexpr int kCrossSlot = -2;

// The slot of a request's keys, or of the channels that it is routed by.
int slot_of(const Keyspace& ks, int db, const Command& command, std::span<const Slice> argv) {
  if (ks.whole.contains(db) && (command.names_channels() || command.has(Trait::kUsesIndexes)))
    return slot_of_whole_database(db);
  int slot = kNoSlot;
  each_key(command, argv, [&](int i) {
    const int one = key_slot(ks.whole, db, argv[static_cast<size_t>(i)]);
    if (slot == kNoSlot) slot = one;
    if (slot != one) slot = kCrossSlot;
  });
  return slot;
}

std::span<const Slice> arguments(const Request& r) { return {r.argv, r.argc}; }

// `slot` is the slot of the keys in EXEC's conditions.
int slot_of(const Keyspace& ks, int db, const Transaction& t, int slot) {
  for (const Transaction::Queued& q : t.queue) {
    const auto argv = [&] { return arguments(q.request.view()); };
    if (q.command->db_args == DbArgs::kSelect) db = database_after(ks, db, *q.command, argv());
    const bool known = q.hash != 0 && q.command->single_key() && !ks.whole.any();
    const int one = known ? q.slot : slot_of(ks, db, *q.command, argv());
    if (one == kNoSlot) continue;
    if (slot == kNoSlot) slot = one;
    if (slot != one) return kCrossSlot;
  }
  return slot;
}

// Whether the request, or a command of the transaction that it runs, has the database selected.
bool selects_database(const Keyspace& ks, const Client& c, const Command& command, int wanted) {
  int db = database_of(c, command);
  if (db == wanted || c.transaction == nullptr || !command.has(Trait::kRunsTransaction)) return db == wanted;
  return std::ranges::any_of(c.transaction->queue, [&](const Transaction::Queued& q) {
    return (db = database_after(ks, db, *q.command, arguments(q.request.view()))) == wanted;
  });
}

// The state of a request's keys in a slot that is being moved key by key.
struct MovingKeys {
  bool present = false, missing = false, several = false;
  bool unstable = false;  // the request uses another database, whose keys may or may not have moved
};

class MovingKeysOf {
 public:
  MovingKeysOf(Core& core, int db, bool look_up) : core_(core), db_(db), look_up_(look_up) {}

  void add(const Command& command, std::span<const Slice> argv) {
    db_ = database_after(core_.keyspace, db_, command, argv);
    each_key(command, argv, [&](int i) { add_key(argv[static_cast<size_t>(i)]); });
    if (command.db_args == DbArgs::kMove || (command.db_args == DbArgs::kCopy && leaves_database(argv))) {
      found_.unstable = true;
    }
  }
  [[nodiscard]] const MovingKeys& found() const { return found_; }

 private:
  void add_key(Slice key) {
    if (first_.data == nullptr) first_ = key;
    if (!(key == first_)) found_.several = true;
    if (!look_up_) return;
    constexpr uint32_t kPeekFlags =
        Keyspace::kNoTouch | Keyspace::kNoStats | Keyspace::kNoNotify | Keyspace::kNoExpire;
    Keyspace& ks = core_.keyspace;
    (ks.lookup_read(ks.db(db_), ks.ref(db_, key), kPeekFlags) == nullptr ? found_.missing : found_.present) =
        true;
  }
  // COPY source destination [DB n] [REPLACE]
  [[nodiscard]] bool leaves_database(std::span<const Slice> argv) const {
    for (size_t i = 3; i + 1 < argv.size(); i++) {
      if (!equals_nocase(argv[i], "db")) continue;
      int64_t id;
      if (!parse_i64(argv[++i], &id) || id != db_) return true;
    }
    return false;
  }

  Core& core_;
  int db_;
  bool look_up_;
  Slice first_;
  MovingKeys found_;
};

std::string to_node(const char* word, int slot, const NodeEndpoints& node, const Client& c) {
  return std::string(word) + ' ' + std::to_string(slot) + ' ' + node.of(c.over_tls(), c.over_ipv6());
}

// The slots in which a new key can be created on this shard only.
std::bitset<kSlotCount> exclusive_slots(const ClusterMap& map) {
  std::bitset<kSlotCount> slots;
  for (size_t slot = 0; slot < kSlotCount; slot++) slots[slot] = map.in_shard(static_cast<int>(slot));
  for (const auto& [slot, node] : map.state().migrating) slots.reset(static_cast<size_t>(slot));
  return slots;
}

constexpr const char* kDown = "CLUSTERDOWN The cluster is down";
constexpr const char* kUnbound = "CLUSTERDOWN Hash slot not served";
constexpr const char* kUnstable = "TRYAGAIN Multiple keys request during rehashing of slot";

// Whether some node of this shard lacks the whole database.
bool is_withheld(const Core& core, int db) {
  const int served = core.cluster.state().served_databases;
  return served > 0 && db >= served && core.keyspace.whole.contains(db);
}

std::string withheld_error(int db) {
  return "CLUSTERDOWN Database " + std::to_string(db) +
         " is not served until cluster-databases is raised on every node of its shard";
}

// Why this node does not serve a whole database; empty if it does. A cluster client could not follow a MOVED,
// because it expects the slot of the key's hash.
std::string whole_database_error(const Core& core, const Client& c, int db, bool replica_may_serve) {
  const ClusterMap& map = core.cluster;
  const int slot = slot_of_whole_database(db), owner = map.owner(slot);
  const int served = map.state().served_databases;
  if (map.serves_whole_database(db)) return {};
  if (owner == ClusterMap::kNobody) return kUnbound;
  if (served == 0 && !(replica_may_serve && core.settings.cluster_allow_reads_when_down)) return kDown;
  if (owner != map.state().myself && !(replica_may_serve && c.flags.readonly && map.in_shard(slot))) {
    return "ERR Database " + std::to_string(db) + " is on the node " +
           map.endpoints(owner).of(c.over_tls(), c.over_ipv6()) +
           ". Connect to it, or to the database's port";
  }
  return is_withheld(core, db) ? withheld_error(db) : "";
}

// The slots of the whole databases that this node has, but some node of its shard lacks.
std::vector<int> withheld_slots(const Keyspace& ks, const ClusterMap::State& state) {
  std::vector<int> slots;
  for (int db = state.served_databases; ks.whole.any() && db < ks.databases(); db++) {
    if (ks.whole.contains(db)) slots.push_back(slot_of_whole_database(db));
  }
  return slots;
}

// The error for a client that waits for keys and would wait forever here. Empty if it may stay.
std::string blocked_client_error(const Core& core, const Client& c) {
  const ClusterMap& map = core.cluster;
  const bool reads = c.last_command != nullptr && (c.last_command->flags & kCmdWrite) == 0;
  if (!is_up_for(core, c.db)) return kDown;
  if (core.keyspace.whole.contains(c.db)) return whole_database_error(core, c, c.db, reads);
  // All keys of a blocked client are in one slot, so the first key decides.
  const int slot = core.keyspace.slot_of(c.db, c.waits->places.front().key->name);
  const int owner = map.owner(slot);
  if (owner == map.state().myself || map.importing(slot) || (reads && c.flags.readonly && map.in_shard(slot)))
    return {};
  return owner == ClusterMap::kNobody ? kUnbound : to_node("MOVED", slot, map.endpoints(owner), c);
}

}  // namespace

bool is_up_for(const Core& core, int db) {
  return core.keyspace.whole.contains(db) ? core.cluster.state().served_databases > 0 : core.cluster.up();
}

int slot_of_command(const Core& core, int db, std::span<const Slice> argv) {
  const Command* command = json::find_logged(core.table, argv[0]);
  if (command != nullptr && command->is_container && argv.size() > 1) {
    command = CommandTable::find_sub(command, argv[1]);
  }
  return command == nullptr ? kNoSlot : std::max(slot_of(core.keyspace, db, *command, argv), kNoSlot);
}

int slot_of_request(const Core& core, const Client& c, const Pending& p) {
  const Keyspace& ks = core.keyspace;
  const Command& cmd = *p.command;
  if (cmd.has(Trait::kRunsTransaction)) {
    if (c.transaction == nullptr) return kNoSlot;
    // The conditions of a refused transaction are not evaluated.
    const int conditions = c.transaction->refused ? kNoSlot : slot_of(ks, c.db, cmd, arguments(p.request));
    return slot_of(ks, c.db, *c.transaction, conditions);
  }
  return p.hash != 0 && cmd.single_key() ? p.slot
                                         : slot_of(ks, database_of(c, cmd), cmd, arguments(p.request));
}

std::string redirect_error(Core& core, const Scripts& scripts, const Client& c, const Pending& p) {
  const Command& cmd = *p.command;
  const ClusterMap& map = core.cluster;
  const Transaction* run = cmd.has(Trait::kRunsTransaction) ? c.transaction.get() : nullptr;
  const int slot = slot_of_request(core, c, p);
  if (slot == kCrossSlot) return "CROSSSLOT Keys in request don't hash to the same slot";
  if (slot == kNoSlot) {
    // The command would be logged after a SELECT that a replica cannot follow.
    const int db = database_of(c, cmd);
    const bool may_be_logged = (cmd.flags & (kCmdWrite | kCmdMayReplicate)) != 0;
    return may_be_logged && is_withheld(core, db) ? withheld_error(db) : "";
  }
  if (map.served(slot)) return {};
  const int owner = map.owner(slot);
  if (owner == ClusterMap::kNobody) return kUnbound;

  const uint64_t own =
      cmd.program == Program::kNone ? cmd.flags : scripts.command_flags(cmd, arguments(p.request));
  const uint64_t flags = own | (run != nullptr ? run->command_flags : 0);
  const bool writes = (flags & kCmdWrite) != 0;
  const bool sharded = (flags & kCmdPubsub) != 0;  // other pub/sub has no keys
  if (const int db = core.keyspace.whole_database_in(slot);
      db >= 0 && selects_database(core.keyspace, c, cmd, db))
    return whole_database_error(core, c, db, !writes && !sharded);
  const bool moves_here = map.primary() || c.flags.readonly;
  const bool migrating = moves_here && map.in_shard(slot) && map.migrating(slot);
  const bool importing = moves_here && !migrating && map.importing(slot);
  MovingKeys keys;
  if (migrating || importing) {
    MovingKeysOf moving(core, c.db, !sharded && (c.transaction == nullptr || run != nullptr));
    moving.add(cmd, arguments(p.request));
    if (run != nullptr) {
      for (const Transaction::Queued& q : run->queue) moving.add(*q.command, arguments(q.request.view()));
    }
    keys = moving.found();
    if (keys.unstable) return kUnstable;
  }
  if (!map.up()) {
    const Settings& s = core.settings;
    if (sharded ? !s.cluster_allow_pubsubshard_when_down : !s.cluster_allow_reads_when_down) return kDown;
    if (!sharded && writes) return "CLUSTERDOWN The cluster is down and only accepts read commands";
  }
  // MIGRATE always runs locally while the slot is migrating or importing.
  if ((migrating || importing) && cmd.has(Trait::kMovesKeys) && map.primary()) return {};
  if (migrating && keys.missing) {
    if (keys.present) return kUnstable;
    return to_node("ASK", slot, map.endpoints(map.target(slot)), c);
  }
  if (importing && (c.flags.asking || (flags & kCmdAsking) != 0)) {
    return keys.several && keys.missing ? kUnstable : "";
  }
  if ((c.flags.readonly || sharded) && !writes && !map.primary() && map.in_shard(slot)) return {};
  if (owner == map.state().myself) return {};
  return to_node("MOVED", slot, map.endpoints(owner), c);
}

void apply_cluster_state(Core& core, Waits& waits, SlotSweeper& sweeper, ClusterMap::State state) {
  if (core.slot_stats.on()) {
    // Compares owners by endpoint, because node indexes differ between states.
    const auto owner = [](const ClusterMap::State& s, size_t slot) {
      const int node = s.owners[slot];
      return node == ClusterMap::kNobody ? std::string_view()
                                         : std::string_view(s.nodes[static_cast<size_t>(node)].plain);
    };
    for (size_t slot = 0; slot < kSlotCount; slot++) {
      if (owner(core.cluster.state(), slot) != owner(state, slot))
        core.slot_stats.reset(static_cast<int>(slot));
    }
  }
  const ClusterMap& map = core.cluster;
  const auto tracked = core.tracking.interested() ? exclusive_slots(map) : std::bitset<kSlotCount>();
  std::vector<int> withheld = withheld_slots(core.keyspace, state);
  core.cluster.set(std::move(state), std::move(withheld));
  dismiss_clients_of_lost_databases(core, waits);
  if (tracked.any()) core.tracking.slots_left(tracked & ~exclusive_slots(map));
  core.hot_keys.forget_slots(core.keyspace.whole, [&](int slot) { return !map.in_shard(slot); });
  // Redirects clients that are blocked on keys now served elsewhere, since they would wait forever.
  std::vector<std::pair<Client*, std::string>> redirected;
  for (const auto& [id, c] : core.clients) {
    if (c->blocked != Blocked::kKeys || c->waits->places.empty()) continue;
    if (std::string error = blocked_client_error(core, *c); !error.empty())
      redirected.emplace_back(c, std::move(error));
  }
  for (const auto& [c, error] : redirected) waits.reject(*c, error);
  core.pubsub.leave_shard_channels(
      [&](Slice channel) { return !map.in_shard(static_cast<int>(hash_slot(channel))); });
  // Finishes sweeping the slots that are ours again, or the sweep would delete their new keys too.
  sweeper.finish([&](int slot) { return map.owner(slot) == map.state().myself || map.importing(slot); });
}

}  // namespace kvasir
