#include "engine/cluster/key_migration.h"

#include <algorithm>

#include "commands/generic/migrate_keys.h"
#include "engine/cluster/slot_export.h"
#include "engine/replication/propagator.h"
#include "engine/waits.h"
#include "replog/replication_log.h"
#include "state/core.h"
#include "state/requests/key_access.h"

namespace kvasir {

namespace {

bool needs_settled_data(const Command& command, std::span<const Slice> argv) {
  if (!command.has(Trait::kShutsDown)) return command.has(Trait::kNeedsSettledData);
  return std::none_of(argv.begin(), argv.end(),
                      [](Slice arg) { return equals_nocase(arg, "now") || equals_nocase(arg, "nosave"); });
}

bool may_use_unnamed_keys(const Command& command, std::span<const Slice> argv) {
  if (command.program != Program::kNone) return true;
  if (command.key_rule == KeyRule::kSort || command.key_rule == KeyRule::kSortRo) {
    // The BY and GET patterns of SORT can read any key.
    return std::any_of(argv.begin() + 2, argv.end(),
                       [](Slice arg) { return std::find(arg.begin(), arg.end(), '*') != arg.end(); });
  }
  return (command.flags & kCmdWrite) != 0 && !has_keys(command);
}

// in_source_db: the command may run in the database of the keys in flight.
bool conflicts_with_migration(const Core& core, const Command& command, const Request& request,
                              bool in_source_db) {
  const std::span<const Slice> argv(request.argv, request.argc);
  if (command.key_rule == KeyRule::kMigrate || may_use_unnamed_keys(command, argv)) return true;
  // These commands wait for the MIGRATE, except during a client pause. The MIGRATE cannot finish during a
  // pause, and one of these commands may be needed to end the pause.
  if (needs_settled_data(command, argv)) return core.pauses.scope() == PauseScope::kNone;
  if (!in_source_db && command.db_args == DbArgs::kNone) return false;
  std::vector<KeyAccess> keys;
  find_keys(command, argv, &keys);
  return std::any_of(keys.begin(), keys.end(), [&](const KeyAccess& key) {
    const Slice name = argv[static_cast<size_t>(key.at)];
    return core.migration->locked.contains({name.data, name.size});
  });
}

// False after a failover, a load or the loss of the slot: the keys are no longer ours to delete.
bool owns_migrating_keys(const Core& core, int slot) {
  if (core.is_replica() != core.migration->on_replica || core.is_loading() || core.is_loading_aside())
    return false;
  const ClusterMap& map = core.cluster;
  return !core.keyspace.clustered() || map.owner(slot) == map.state().myself || map.importing(slot);
}

}  // namespace

bool waits_for_migration(const Core& core, const Client& c, const Pending& p) {
  bool in_source_db = c.db == core.migration->source_db;
  if (c.transaction == nullptr) return conflicts_with_migration(core, *p.command, p.request, in_source_db);
  if (!p.command->has(Trait::kRunsTransaction)) return false;
  if (conflicts_with_migration(core, *p.command, p.request, in_source_db)) return true;
  for (const Transaction::Queued& queued : c.transaction->queue) {
    in_source_db |= queued.command->db_args == DbArgs::kSelect;
    if (conflicts_with_migration(core, *queued.command, queued.request.view(), in_source_db)) return true;
  }
  return false;
}

bool finish_migration(Core& core, const SlotExports& exports, const ReplicationLog& stream,
                      Propagator& propagator, Waits& waits) {
  CHECK(core.migration != nullptr);
  KeyMigration& migration = *core.migration;
  const int slot = core.keyspace.ref(migration.source_db, migration.keys.front()).slot;
  if (!owns_migrating_keys(core, slot)) {
    if (!migration.done) core.migrate_transport->cancel();
    migration.accepted.clear();
    migration.error = "ERR MIGRATE aborted: the role, slots or data set of this server changed";
  } else if (!migration.done || core.pauses.scope() != PauseScope::kNone ||
             (exports.any() && exports.gated(slot))) {
    // During a failover or slot handover the DEL might not reach the slot's new owner, so the keys stay
    // locked.
    return false;
  }
  const std::vector<Slice> del = delete_migrated_keys(core.keyspace, migration);
  if (!del.empty()) propagator.record(migration.source_db, del);
  if (const auto it = core.clients.find(migration.client_id); it != core.clients.end()) {
    Client& c = *it->second;
    if (!del.empty()) c.write_offset = stream.offset();
    waits.answer(c.id, c.task->id, std::move(migration.error));
  }
  core.migration.reset();
  if (core.waiting.any_ready()) waits.serve_ready();
  return true;
}

}  // namespace kvasir
