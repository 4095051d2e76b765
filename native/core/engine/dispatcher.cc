#include "engine/dispatcher.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/system/clock.h"
#include "commands/json_marks.h"
#include "engine/admission.h"
#include "engine/cluster/redirect.h"
#include "engine/cluster/slot_sweeper.h"
#include "engine/database_ports.h"
#include "engine/memory/client_limits.h"
#include "engine/memory/database_limits.h"
#include "engine/replication/held_replies.h"
#include "engine/replication/primary_stream.h"
#include "engine/replication/propagator.h"
#include "engine/scripting/scripts.h"
#include "engine/stats/command_stats.h"
#include "engine/stats/command_stats_inl.h"
#include "engine/stats/loggable_error.h"
#include "engine/tier/tier.h"
#include "engine/waits.h"
#include "state/core.h"
#include "state/events.h"
#include "state/requests/selected_database.h"

namespace kvasir {

namespace {
// After an execution that took longer than this, the clock is read again.
constexpr uint64_t kLongExecutionNs = 500'000;

// Ends what lasts for one request. CLIENT CACHING and ASKING last for a whole transaction.
template <bool kPlain = false>
[[gnu::always_inline]] inline void end_request(Client& c, const Command* command) {
  if (!c.resumable.empty()) [[unlikely]]
    c.resumable.clear();
  if (!kPlain && c.tracking != nullptr) [[unlikely]]
    Tracking::command_done(c, command);
  if (!kPlain && c.flags.asking && c.transaction == nullptr) [[unlikely]]
    c.flags.asking = command != nullptr && command->has(Trait::kSetsAsking);
}

bool has_console_name(const Client& c) {
  return c.name == "kvasir-http" || (c.flags.http_service && c.name.empty());
}

// Whether the command is of a kind that moves a slot key by key, while this shard takes part in such a move.
bool is_step_of_key_move(const Call& call, const Pending& p) {
  const ClusterMap& map = call.core.cluster;
  if (map.state().migrating.empty() && map.state().importing.empty()) return false;
  const Command& command = call.command;
  // MIGRATE is replicated as a DEL.
  if (call.execution.origin == Origin::kPrimary && command.fullname == "del") return map.migrating(p.slot);
  return (command.flags & kCmdAsking) != 0 || command.has(Trait::kMovesKeys) ||
         command.db_args == DbArgs::kSelect || command.fullname == "cluster|getkeysinslot";
}

// Whether a command was not its database's own work: it has moved a key of a slot, or the console or
// a scrape has read with it. RESET removes the console's name, and HELLO sets it. A client that has merely
// taken the name must not be able to hide its reads of values.
bool is_foreign_to_database(const Call& call, const Pending& p, bool had_console_name) {
  const Origin origin = call.execution.origin;
  if (origin == Origin::kSlotImport || is_step_of_key_move(call, p)) return true;
  Keyspace& ks = call.core.keyspace;
  if (origin == Origin::kPrimary)
    return ks.clustered() && p.hash != 0 && ks.db(call.client.db).hidden(p.slot);
  if (!had_console_name && !has_console_name(call.client)) return false;
  return call.client.flags.http_service ? (call.command.flags & kCmdWrite) == 0
                                        : call.command.has(Trait::kMonitoring);
}
}  // namespace

Dispatcher::Dispatcher(Core* core, const Parts& parts) : core_(*core), parts_(parts) {}

// Each test that kPlain leaves out must be false while these two hold.
bool Dispatcher::is_server_plain() const {
  return !core_.call_observers.any() &&
         (core_.tracking.clients() == 0 || !core_.tracking.has_too_many_keys()) && !core_.slot_stats.on() &&
         parts_.admission.is_open();
}

bool Dispatcher::is_client_plain(const Client& c) const {
  const ClientFlags& f = c.flags;
  return !f.primary && !f.slot_import && !f.no_touch && !f.import_source && !f.asking && !f.reply_off &&
         !f.reply_skip && !f.reply_skip_next && !f.http_service && c.tracking == nullptr &&
         c.resumed == nullptr && parts_.admission.is_open_to(c);
}

[[gnu::flatten]] bool Dispatcher::classify(const Client& c, DispatchBatch* batch) const {
  const bool plain = (batch->plain_client_ != nullptr || is_server_plain()) && is_client_plain(c);
  (plain ? batch->plain_client_ : batch->other_client_) = &c;
  core_.run_in_database(c.db);
  return plain;
}

template <bool kPlain>
inline uint64_t Dispatcher::run_call(Execution& execution, Client& c, Pending& p) {
  // A member would be loaded again after each store.
  Core& core = core_;
  Command& cmd = *p.command;
  Keyspace& ks = core.keyspace;
  if constexpr (!kPlain) {
    core.run_in_database(c.db);
    ks.no_touch = c.flags.no_touch;
    ks.ignore_expiry = execution.origin == Origin::kPrimary || execution.origin == Origin::kSlotImport ||
                       (c.flags.import_source && ks.import_mode && !ks.mode.replica);
  }
  const bool has_readers = parts_.propagator.has_readers() &&
                           (kPlain || (!execution.is_replay() && execution.targets != kToNobody) ||
                            (execution.origin == Origin::kPrimary && parts_.primary_stream.logs_effects()));
  Call call{core, execution, c, cmd, p.args(), p.request.bufs, FirstKey(p), p.element_hash, has_readers};
  Call* const outer = std::exchange(execution.call, &call);
  // Not copied from `call`: one wide load after two narrow stores would cause a store-forwarding stall.
  const std::span<const Slice> outer_argv = kPlain ? std::span<const Slice>() : c.argv;
  c.argv = p.args();
  const uint64_t written = c.reply.written();
  ks.changed = false;
  const uint64_t start = core.last_ticks;
  [[maybe_unused]] const int db = kPlain ? 0 : c.db;
  [[maybe_unused]] const bool had_console_name = !kPlain && has_console_name(c);
  [[maybe_unused]] const uint64_t hits = kPlain ? 0 : ks.stats.hits, misses = kPlain ? 0 : ks.stats.misses;
  cmd.handler(call);
  // Its nested commands may have run in other databases.
  if constexpr (!kPlain) core.run_in_database(db);
  const uint64_t end = core.last_ticks = ticks();
  // Cleared, so that a command is not credited with the changes of those that ran inside it.
  const bool changed = std::exchange(ks.changed, false);
  c.argv = outer_argv;
  execution.call = outer;
  if (!kPlain && execution.origin == Origin::kFile) [[unlikely]]
    return 0;

  if constexpr (!kPlain)
    execution.changed |= changed || (call.effects.forced() && !call.effects.replicas_only());
  if (has_readers && (changed || call.effects.forced() || !call.effects.empty()))
    parts_.propagator.propagate(call, p.request, changed && (!c.waiting() || c.blocked == Blocked::kSlices));
  const uint64_t ns = ticks_to_ns(end - start);
  if (!kPlain && core.call_observers.any()) [[unlikely]] {
    if (core.call_observers.has(CallObservers::kMonitors) && c.resumed == nullptr && !c.sliced.queued &&
        !core.is_loading() && (cmd.flags & (kCmdSkipMonitor | kCmdAdmin)) == 0) {
      core.monitors.feed(c, call.argv, call.redacted_args);
    }
    if (core.call_observers.has(CallObservers::kHotKeys)) core.hot_keys.observe(call);
  }
  // A tracking client has read the keys that its script reads, not those that the script declares.
  if (!kPlain && execution.client.tracking != nullptr &&
      (cmd.flags & (kCmdReadonly | kCmdSkipMonitor)) == kCmdReadonly) [[unlikely]] {
    core.tracking.remember(execution.client, c.db, cmd, call.argv);
  }
  if (!kPlain && is_foreign_to_database(call, p, had_console_name)) [[unlikely]] {
    // The database is credited with the growth of the server's totals later, which cancels this. A command
    // that blocks has only done its lookups so far.
    DatabaseCounters& counters = core.database_stats.of(db);
    const bool is_done = c.blocked == Blocked::kNo;
    if (is_done) counters.commands--;
    if (execution.depth == 0) {
      if (is_done) counters.ns -= ns;
      counters.hits -= ks.stats.hits - hits;
      counters.misses -= ks.stats.misses - misses;
    }
  }
  parts_.stats.count_call<kPlain>(
      call, changed,
      {.ns = ns, .request_bytes = p.request.wire_bytes, .reply_bytes = c.reply.written() - written});
  return ns;
}

template <bool kPlain>
inline bool Dispatcher::run(Client& c, Pending& p, Origin origin, bool out_of_memory) {
  Core& core = core_;
  bool changed;
  uint64_t ns;
  {
    Execution execution(&core, &c, origin, out_of_memory);
    // A file may be replayed inside a command (DEBUG LOADAOF), and that command then sends the pushes.
    const bool owns_pushes = origin != Origin::kFile || core.pushes.current() == nullptr;
    if (owns_pushes) core.pushes.begin(&c);
    ns = run_call<kPlain>(execution, c, p);
    if (execution.group != nullptr) parts_.propagator.commit(execution);
    if (owns_pushes) {
      if (core.pushes.unfinished) [[unlikely]]
        finish_pushes();
      core.pushes.begin(nullptr);
    }
    changed = execution.changed;
  }
  core.counters.eventloop_cmd_ns += ns;
  if (ns > kLongExecutionNs) [[unlikely]]
    core.update_clock();
  return changed;
}

template <bool kPlain>
inline Dispatcher::Result Dispatcher::admit_and_dispatch(Client& c, Pending& p, Origin origin) {
  locate(&p, kPlain || p.command == nullptr ? c.db : database_of(c, *p.command));
  c.reply.muted = !kPlain && (c.flags.reply_off || c.flags.reply_skip || origin != Origin::kClient);
  // A command that is rerun with its task's answer has already done its work, so it skips admission.
  const bool answered = c.resumed != nullptr && c.task != nullptr;
  const Verdict verdict = kPlain     ? parts_.admission.check_request(c, p)
                          : answered ? Verdict::kAdmitted
                                     : parts_.admission.check(c, p, origin);
  if (verdict == Verdict::kRefused) return {Executed::kDone, false};
  if (verdict == Verdict::kPostponed) {
    c.blocked = Blocked::kPostponed;
    return {Executed::kPostponed, false};
  }
  if (!kPlain && core_.slot_stats.on()) [[unlikely]]
    core_.slot_stats.slot = std::max(slot_of_request(core_, c, p), SlotStats::kNoSlot);
  bool changed = false;
  if (!kPlain && c.transaction != nullptr && !p.command->has(Trait::kSkipsQueue)) {
    queue(c, p);
  } else {
    if (core_.commits.enabled && !c.flags.exposes_data && parts_.held.exposes_data(p)) [[unlikely]] {
      // The EXEC of a refused transaction runs nothing.
      if (c.transaction == nullptr || !c.transaction->refused) c.flags.exposes_data = true;
    }
    changed = run<kPlain>(c, p, origin, verdict == Verdict::kAdmittedOutOfMemory);
    if (c.waiting()) return {Executed::kBlocked, changed};
  }
  if (!kPlain && core_.slot_stats.on()) [[unlikely]]
    parts_.stats.count_slot_request(*p.command, p.request.wire_bytes);
  return {Executed::kDone, changed};
}

void Dispatcher::wait_ended(Client& c) { end_request(c, c.last_command); }

Executed Dispatcher::execute(Client& c, Pending& p) {
  DCHECK(core_.execution == nullptr);
  // The client of a busy script cannot be sent an invalidation in the middle of its reply.
  if (core_.tracking.clients() > 0 && core_.busy == nullptr) [[unlikely]]
    core_.tracking.limit_keys();
  if (c.flags.on_database_port) [[unlikely]]
    confine_request(core_, c, &p);
  const Executed how = c.flags.primary || c.flags.slot_import ? execute_replicated(c, p)
                                                              : admit_and_dispatch(c, p, Origin::kClient).how;
  if (parts_.limits.is_measuring()) parts_.limits.end_execution(how != Executed::kDone);
  // Returns before ready keys are served: a client that has just blocked cannot be served until the caller
  // has saved its request.
  if (how != Executed::kDone) return how;
  end_request(c, p.command);
  if (core_.tier != nullptr && p.command != nullptr && core_.busy == nullptr) [[unlikely]]
    parts_.tier->after_command(c.db, *p.command, p.args());
  if (core_.waiting.any_ready()) [[unlikely]]
    parts_.waits.serve_ready();
  return how;
}

Executed Dispatcher::execute_plain(Client& c, Pending& p, DispatchBatch* batch) {
  DCHECK(core_.execution == nullptr && is_server_plain() && is_client_plain(c));
  DCHECK(!core_.keyspace.no_touch && !core_.keyspace.ignore_expiry && c.argv.empty());
  const Executed how = admit_and_dispatch<true>(c, p, Origin::kClient).how;
  if (parts_.limits.is_measuring()) [[unlikely]]
    parts_.limits.end_execution(how != Executed::kDone);
  if (how != Executed::kDone) [[unlikely]] {
    batch->reset();
    return how;
  }
  end_request<true>(c, p.command);
  if (core_.waiting.any_ready()) [[unlikely]] {
    batch->reset();
    parts_.waits.serve_ready();
  }
  return how;
}

void Dispatcher::prepare_logged(Pending* p) const {
  if (p->command != nullptr || p->request.argc == 0) return;
  const Slice name = p->request.argv[0];
  // SlotSweeper logs this command even if rename-command has taken it from clients.
  p->command =
      name == Slice(kSweepCommand) ? core_.table.find_declared(name) : json::find_logged(core_.table, name);
  p->hash_first_key(core_.keyspace.clustered());
}

Executed Dispatcher::execute_replicated(Client& c, Pending& p) {
  prepare_logged(&p);
  const Origin origin = origin_of(c);
  if (origin == Origin::kPrimary && !parts_.primary_stream.admit(c, p)) return Executed::kDone;
  const int db_before = c.db;
  if (core_.local_edits.any() && (p.command == nullptr || !p.command->has(Trait::kChecksHealth)))
    core_.local_edits.undo();
  std::string error;
  c.reply.first_error = &error;
  const Result result = admit_and_dispatch(c, p, origin);
  c.reply.first_error = nullptr;
  if (origin == Origin::kPrimary) {
    if (!error.empty()) {
      parts_.stats.report_unexpected_error(c, error);
      parts_.primary_stream.failed(p, result.changed);
    }
    if (result.how != Executed::kPostponed) parts_.primary_stream.applied(c, p, db_before, result.changed);
  } else if (!error.empty()) {
    const char* name = c.last_command == nullptr ? "<unknown>" : c.last_command->fullname.c_str();
    error = loggable_error(error, core_.settings.hide_user_data_from_log);
    core_.log(
        LogLevel::kWarning,
        "== CRITICAL == This slot-import-target is sending an error to its slot-import-source: '%s' after "
        "processing the command '%s'",
        error.c_str(), name);
    core_.hooks->emit(ImportRefusedEvent{c.id, name, error});
  }
  return result.how;
}

void Dispatcher::replay(Client& c, Pending& p) {
  if (c.transaction != nullptr && !p.command->has(Trait::kSkipsQueue)) return queue(c, p);
  std::string error;
  c.reply.first_error = &error;
  c.last_command = p.command;
  locate(&p, c.db);
  run(c, p, Origin::kFile, false);
  if (core_.tier != nullptr) parts_.tier->make_room();
  if (core_.compression != nullptr) core_.compression->run_in_load(core_.keyspace, core_.keyspace.db(c.db));
  c.reply.first_error = nullptr;
  if (!error.empty()) parts_.stats.report_unexpected_error(c, error);
}

void Dispatcher::run_nested(Client& c, Pending& p) {
  CHECK(core_.execution != nullptr);
  Execution& execution = *core_.execution;
  const bool outer_no_blocking = c.flags.no_blocking;
  c.flags.no_blocking = true;
  execution.depth++;
  if (p.hash == 0) p.hash_first_key(core_.keyspace.clustered());
  locate(&p, c.db);
  if (core_.keyspace.limits_any_database() && execution.origin == Origin::kClient)
    parts_.limits.begin_command(execution.client, c.db, p);
  run_call(execution, c, p);
  execution.depth--;
  c.flags.no_blocking = outer_no_blocking;
  if (core_.tier != nullptr) [[unlikely]] {
    parts_.tier->after_command(c.db, *p.command, p.args());
    parts_.tier->make_room();
  }
}

void Dispatcher::queue(Client& c, Pending& p) {
  Transaction& t = *c.transaction;
  t.db = database_after(core_.keyspace, t.db, *p.command, p.args());
  // A transaction that is bound to fail keeps no commands.
  if (!t.refused && !(c.watching != nullptr && c.watching->changed)) {
    if (t.queue.empty()) t.queue.reserve(Transaction::kUsualSize);
    t.queue.push_back({SavedRequest(p.request), p.command, p.hash, p.slot});
    t.bytes += t.queue.back().request.bytes() + t.queue.back().request.argc() * sizeof(void*);
    const uint64_t flags = p.command->program == Program::kNone
                               ? p.command->flags
                               : parts_.scripts.command_flags(*p.command, p.args());
    t.command_flags |= flags;
    t.common_flags &= flags;
  }
  c.reply.status("QUEUED");
}

void Dispatcher::finish_pushes() {
  // During a busy script, the pending invalidations belong to the script's client.
  if (core_.busy == nullptr) core_.tracking.send_pending();
  std::vector<Client*> lagging;
  core_.pushes.end(&lagging);
  for (Client* c : lagging) parts_.client_limits.enforce_output_limit(*c);
}

}  // namespace kvasir
