#include "engine/replication/propagator.h"

#include <utility>
#include <vector>

#include "base/check.h"
#include "commands/replica_needs.h"
#include "engine/cluster/redirect.h"
#include "engine/cluster/slot_export.h"
#include "engine/cluster/slot_sweeper.h"
#include "engine/dispatcher.h"
#include "engine/persistence/disk_log.h"
#include "engine/replication/committer.h"
#include "engine/stats/command_stats.h"
#include "replog/replication_log.h"
#include "state/core.h"

namespace kvasir {

namespace {

const Slice kMultiCommand[] = {{"MULTI", 5}};
const Slice kExecCommand[] = {{"EXEC", 4}};

Slice delete_command(bool lazy) { return lazy ? Slice("UNLINK", 6) : Slice("DEL", 3); }

}  // namespace

Propagator::Propagator(Core* core, const Parts& parts) : core_(*core), parts_(parts) {}

bool Propagator::has_readers() const { return parts_.stream.active() || parts_.exports.any(); }

template <class Append>
[[gnu::always_inline]] inline void Propagator::append_for(Execution& execution,
                                                          const Append& append_effects) {
  const ReplicationLog& stream = parts_.stream;
  const uint64_t before = stream.offset();
  const int stream_db = stream.database();
  note_time();
  append_effects();
  if (stream.offset() == before) return;
  execution.client.write_offset = stream.offset();
  if (core_.slot_stats.on()) [[unlikely]]
    parts_.stats.count_slot_replication(stream.offset() - before, stream_db);
}

void Propagator::propagate(const Call& call, const Request& request, bool changed) {
  const Propagation& p = call.effects;
  Execution& execution = call.execution;
  if (!changed || p.has_items() || p.suppressed() || p.forced() || call.command.replica_needs != 0 ||
      execution.depth != 0 || execution.group != nullptr) [[unlikely]]
    return propagate_effects(call, changed);
  const std::span<const Slice> argv = p.rewritten() ? p.replacement() : call.argv;
  append_for(execution, [&] {
    append(call.client.db, argv, execution.targets, p.rewritten() ? Slice() : request.encoded());
  });
}

void Propagator::propagate_effects(const Call& call, bool changed) {
  const Propagation& p = call.effects;
  Execution& execution = call.execution;
  const ReplicationLog& stream = parts_.stream;
  const bool unread = p.replicas_only() && stream.readers() == parts_.disk.readers();
  const bool itself = (changed || (p.forced() && !unread)) && !p.suppressed() && !p.rewritten();
  const size_t count = p.items_before().size() + p.items().size() + (itself || p.rewritten() ? 1 : 0);
  if (count == 0) return;
  const int db = call.client.db;
  const uint8_t targets = execution.targets;
  if (call.command.replica_needs != 0) [[unlikely]]
    note_needs(call, call.command.replica_needs);
  const auto each_effect = [&](const auto& visit) {
    for (const auto& item : p.items_before()) visit(item.db(), item.argv(), targets);
    if (itself)
      visit(db, call.argv, p.replicas_only() ? static_cast<uint8_t>(targets & kToReplicas) : targets);
    if (p.rewritten()) visit(db, p.replacement(), targets);
    for (const auto& item : p.items()) visit(db, item.argv(), targets);
  };
  if (count == 1 && execution.depth == 0 && execution.group == nullptr) [[likely]] {
    append_for(execution, [&] {
      each_effect([this](int in, std::span<const Slice> argv, uint8_t to) { append(in, argv, to); });
    });
  } else {
    EffectGroup& group = group_of(execution);
    each_effect([&group](int in, std::span<const Slice> argv, uint8_t to) { group.add(in, argv, to); });
  }
}

EffectGroup& Propagator::group_of(Execution& execution) {
  if (execution.group == nullptr)
    execution.group = spare_group_ != nullptr ? spare_group_.release() : new EffectGroup;
  return *execution.group;
}

void Propagator::commit(Execution& execution) {
  CHECK(execution.group != nullptr);
  std::unique_ptr<EffectGroup> group(std::exchange(execution.group, nullptr));
  const bool wrapped = group->size() > 1;
  append_for(execution, [&] {
    if (wrapped) append(-1, kMultiCommand, kToAll);
    group->drain([this](int db, std::span<const Slice> argv, uint8_t to) { append(db, argv, to); });
    if (wrapped) append(-1, kExecCommand, kToAll);
  });
  spare_group_ = std::move(group);
  if (demoted_by_ == &execution) [[unlikely]]
    apply_role(true);
}

void Propagator::set_role(bool replica) {
  if (!replica || core_.is_replica() || !parts_.dispatcher.nested()) return apply_role(replica);
  demoted_by_ = core_.execution;
  // Creates the group, because commit() is called only for an execution that has one.
  group_of(*core_.execution);
}

void Propagator::apply_role(bool replica) {
  parts_.committer.role_changing(replica);
  demoted_by_ = nullptr;
  core_.keyspace.mode.replica = replica;
  if (replica) {
    parts_.sweeper.forget();
  } else {
    core_.primary_alive = false;
  }
}

void Propagator::record(int db, std::span<const Slice> argv) {
  if (!has_readers()) return;
  const auto append_it = [&] { append(db, argv, kToAll); };
  Execution* const execution = core_.execution;
  if (execution == nullptr) {
    note_time();
    append_it();
  } else if (execution->is_replay()) {
    // Nothing to record: the replicated or replayed command makes the same change wherever it runs.
  } else if (execution->depth == 0 && execution->call != nullptr &&
             (execution->call->command.flags & kCmdTouchesArbitraryKeys) != 0) {
    // The expired keys that SCAN finds may be in several slots, so they are not grouped in a MULTI.
    append_for(*execution, append_it);
  } else {
    // Ignores a script's set_repl(): replicas and the AOF have no other way to learn of the deletion.
    group_of(*execution).add(db, argv, kToAll);
  }
}

void Propagator::record_delete(int db, Slice key, bool lazy) {
  const Slice argv[] = {delete_command(lazy), key};
  record(db, argv);
}

void Propagator::record_field_delete(int db, Slice key, std::span<const Slice> fields, bool key_gone,
                                     bool lazy) {
  if (!has_readers()) return;
  std::vector<Slice> argv{{"HDEL", 4}, key};
  argv.insert(argv.end(), fields.begin(), fields.end());
  // Wraps the HDEL and the key's deletion in MULTI, so that a replica's clients see both or neither.
  const bool wrapped = key_gone && core_.execution == nullptr;
  if (wrapped) record(-1, kMultiCommand);
  record(db, argv);
  if (key_gone) record_delete(db, key, lazy);
  if (wrapped) record(-1, kExecCommand);
}

void Propagator::record_control(std::span<const Slice> argv) {
  if (const Call* call = core_.running_call()) return call->propagation().also(argv);
  record(-1, argv);
}

void Propagator::append(int db, std::span<const Slice> argv, uint8_t targets, Slice encoded) {
  DiskLog& disk = parts_.disk;
  ReplicationLog& stream = parts_.stream;
  if (targets == kToNobody) return;
  if (log_state_ != LogState::kOpen && targets != kToReplicas) [[unlikely]] {
    DCHECK(log_state_ == LogState::kAbandoned);
    return;
  }
  if (core_.is_replica()) [[unlikely]] {
    // A replica's own writes and evictions are local: its replicas get the primary's log unchanged.
    if ((targets & kToAof) != 0) disk.insert(db, argv);
    return;
  }
  if (parts_.exports.any() && targets != kToReplicas && db >= 0) [[unlikely]]
    parts_.exports.changed(db, slot_of_command(core_, db, argv), argv);
  if (!stream.active()) return;
  if (targets == kToAof) [[unlikely]]
    return disk.insert(db, argv);
  const uint64_t begin = encoded.empty() ? stream.append(db, argv) : stream.append_encoded(db, encoded);
  core_.replication.count_command();
  if (targets != kToReplicas) disk.append(begin, db);
}

bool Propagator::failing_over() const {
  return core_.pauses.scope_of(PauseReason::kFailover) != PauseScope::kNone;
}

void Propagator::send_to_replicas(std::span<const Slice> argv) {
  const int64_t begin = core_.replication.offset();
  append(-1, argv, kToReplicas);
  core_.commits.skip(begin, core_.replication.offset());
}

void Propagator::ping_replicas() {
  if (failing_over()) return;
  static const Slice kPing[] = {{"PING", 4}};
  send_to_replicas(kPing);
}

void Propagator::request_acks() {
  core_.replication.wants_acks = false;
  if (core_.replication.replicas().empty() || core_.is_replica() || failing_over()) return;
  static const Slice kGetAck[] = {{"REPLCONF", 8}, {"GETACK", 6}, {"*", 1}};
  send_to_replicas(kGetAck);
}

void Propagator::note_time() {
  if (parts_.aof.timestamps && parts_.aof.active() && log_state_ == LogState::kOpen)
    parts_.aof.note_time(core_.wall_s);
}

bool Propagator::persist() {
  // With durable-replication the AOF write is forced, because replies would have to wait for a postponed one.
  return !parts_.aof.active() || parts_.aof.flush(core_.mono_us / 1000, core_.commits.enabled);
}

bool Propagator::is_durable(const WaitsForReplicas& what) const {
  return parts_.disk.is_durable({what.offset, what.aof_inserts});
}

}  // namespace kvasir
