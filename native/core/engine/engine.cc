#include "engine/engine.h"

#include <cstdio>
#include <cstring>

#include "base/clock.h"
#include "base/numbers.h"
#include "state/client_info.h"
#include "state/events.h"

namespace kvasir {

namespace {
// EXEC may what all that it will run may.
bool may(const Client& c, const Command& cmd, uint64_t flags, uint64_t flag) {
  if ((flags & flag) == 0) return false;
  return c.transaction == nullptr || cmd.fullname != "exec" || (c.transaction->common_flags & flag) != 0;
}

// Reply memory granted to a client that has not authenticated: enough for errors.
constexpr size_t kUnauthenticatedOutput = 1024;
// A command that took longer than this makes the cached clock stale.
constexpr uint64_t kLongCommandUs = 500;
}  // namespace

Engine::Engine(int databases, bool clustered, Hooks* hooks)
    : core(databases, clustered, this, hooks, &stream),
      aof(&stream, this),
      loading(this),
      saves(this),
      eviction(this),
      sweeper(&core, this),
      exports(this),
      scripts(this),
      expire_cycle_(&core.keyspace, mono_us),
      replica_keys_(&core.keyspace),
      dicts_(&core.keyspace) {
  core.executor = this;
  update_clock();
}

void Engine::update_clock() {
  core.wall_us = wall_us();
  core.wall_ms = core.wall_us / 1000;
  core.wall_s = core.wall_ms / 1000;
  core.mono_us = mono_us();
  core.mono_ms = static_cast<int64_t>(core.mono_us / 1000);
  core.mono_s = core.mono_ms / 1000;
  core.keyspace.now_ms = core.wall_ms;
  core.keyspace.lru_clock = static_cast<uint32_t>(core.mono_s) & 0xffffff;
  core.keyspace.lfu_clock = static_cast<uint32_t>(core.mono_s / 60);
  last_ticks_ = ticks();
}

void Engine::reject(Client& c, Command* command, Slice error) {
  if (command != nullptr) command->rejected++;
  if (c.transaction != nullptr) {
    c.transaction->refused = true;
    c.transaction->drop_queue();
  }
  if (command != nullptr && command->fullname == "exec") {
    core.watched.unwatch(&c);
    c.transaction.reset();
    const std::string text = error.str();
    c.reply.error("EXECABORT Transaction discarded because of: " +
                  (text.starts_with("ERR ") ? text.substr(4) : text));
    count_errors(c, nullptr);
    // Monitors saw MULTI: they see that the transaction is over.
    if (core.monitors.any()) core.monitors.feed(c, dispatched_argv_, 0);
    return;
  }
  c.reply.error(error);
  count_errors(c, nullptr);
}

std::string Engine::disk_error() const {
  if (!core.settings.saves_failed) {
    return std::string("MISCONF Errors writing to the AOF file: ") + strerror(aof.write_error());
  }
  return "MISCONF Valkey is configured to save RDB snapshots, but it's currently unable to persist to disk. "
         "Commands that may modify the data set are disabled, because this instance is configured to report "
         "errors during writes if RDB snapshotting fails (stop-writes-on-bgsave-error option). Please check "
         "the Valkey logs for details about the RDB error.";
}

std::string Engine::unusable(const Request& r, const Command* command) {
  const bool container = command != nullptr && command->is_container && r.argc > 1;
  if (command != nullptr && !container) {
    const int argc = static_cast<int>(r.argc);
    if ((command->arity <= 0 || argc == command->arity) && argc >= -command->arity) return {};
    return "wrong number of arguments for '" + command->fullname + "' command";
  }
  char text[512];
  if (container) {
    std::string upper = command->name;
    for (char& ch : upper) {
      if (ch >= 'a' && ch <= 'z') ch = static_cast<char>(ch - 32);
    }
    snprintf(text, sizeof text, "unknown subcommand '%.128s'. Try %s HELP.", r.argv[1].str().c_str(),
             upper.c_str());
  } else {
    std::string args;
    for (uint32_t i = 1; i < r.argc && args.size() < 128; i++) {
      char one[160];
      snprintf(one, sizeof one, "'%.*s' ", 128 - static_cast<int>(args.size()), r.argv[i].str().c_str());
      args += one;
    }
    snprintf(text, sizeof text, "unknown command '%.128s', with args beginning with: %s",
             r.argv[0].str().c_str(), args.c_str());
  }
  // Valkey does not cut trailing blanks, but ends the line at the first line break that an argument brings.
  for (char* p = text; *p != 0; p++) {
    if (*p == '\r' || *p == '\n') *p = ' ';
  }
  return text;
}

bool Engine::may_run_protected(Client& c, Command& command) {
  const bool debug = command.parent == nullptr;
  const Access access = debug ? core.settings.debug_command : core.settings.module_command;
  if (access == Access::kAnybody || (access == Access::kLocal && c.peer_is_loopback())) return true;
  const std::string container = debug ? "DEBUG" : "MODULE";
  const std::string setting = debug ? "enable-debug-command" : "enable-module-command";
  reject(c, &command,
         "ERR " + container + " command not allowed. If the " + setting +
             " option is set to \"local\", you can run it from a local connection, otherwise you need to set "
             "this option in the configuration file, and then restart the server.");
  return false;
}

void Engine::count_errors(Client& c, Command* command) {
  const uint64_t errors = c.reply.take_errors();
  if (errors == 0) return;
  core.counters.total_error_replies += errors;
  // Programs make up errors of their own, of which there may be many.
  const bool made_up = command != nullptr && command->program != Program::kNone;
  core.counters.errors.add(c.reply.last_error(), errors, made_up);
  if (command != nullptr) command->failed++;
}

Executed Engine::execute(Client& c, Pending& p) {
  if (core.tracking.clients() > 0) [[unlikely]]
    core.tracking.limit_keys();
  const Executed how = c.flags.primary       ? execute_from_primary(c, p)
                       : c.flags.slot_import ? import(c, p)
                                             : check_and_dispatch(c, p);
  if (c.tracking != nullptr && how == Executed::kDone) [[unlikely]]
    Tracking::command_done(c, p.command);
  if (c.flags.asking && how == Executed::kDone && c.transaction == nullptr) [[unlikely]]
    c.flags.asking = p.command != nullptr && p.command->fullname == "asking";
  return how;
}

Executed Engine::check_and_dispatch(Client& c, Pending& p) {
  Command* cmd = p.command;
  const Request& r = p.request;
  Reply& reply = c.reply;
  dispatched_argv_ = {r.argv, r.argc};
  reply.muted = c.flags.reply_off || c.flags.reply_skip || obeying_;
  core.redacted_args = 0;
  // The work of an answered task is done, so nothing may refuse or delay its reply.
  if (c.flags.rerunning && c.task != nullptr) [[unlikely]]
    return dispatch(c, p);

  if (cmd == nullptr || (cmd->is_container && r.argc > 1)) {
    c.last_command = nullptr;
    // A web page or a proxy made to talk to us: drop the connection at once.
    if (cmd == nullptr && (equals_nocase(r.argv[0], "host:") || equals_nocase(r.argv[0], "post"))) {
      core.log(LogLevel::kWarning,
               "Possible SECURITY ATTACK detected. It looks like somebody is sending POST or Host: commands "
               "to Valkey. "
               "This is likely due to an attacker attempting to use Cross Protocol Scripting to compromise "
               "your Valkey "
               "instance. Connection from %s aborted.",
               c.peer_address().c_str());
      core.hooks->close(c);
      return Executed::kDone;
    }
    if (core.settings.auth_required && !c.flags.authenticated) {
      reject(c, nullptr, "NOAUTH Authentication required.");
    } else {
      reject(c, nullptr, "ERR " + unusable(r, cmd));
    }
    return Executed::kDone;
  }
  c.last_command = cmd;
  if (core.settings.auth_required && !c.flags.authenticated && !(cmd->flags & kCmdNoAuth)) {
    reject(c, cmd, "NOAUTH Authentication required.");
    return Executed::kDone;
  }
  const int argc = static_cast<int>(r.argc);
  if ((cmd->arity > 0 && argc != cmd->arity) || argc < -cmd->arity) {
    reject(c, cmd, "ERR " + unusable(r, cmd));
    return Executed::kDone;
  }
  if ((cmd->flags & kCmdProtected) != 0 && !may_run_protected(c, *cmd)) [[unlikely]]
    return Executed::kDone;
  if (c.transaction != nullptr && (cmd->flags & kCmdNoMulti)) {
    reject(c, cmd, "ERR Command '" + cmd->fullname + "' not allowed inside a transaction");
    return Executed::kDone;
  }
  if (c.user != nullptr && c.user->restricted && !c.flags.primary && refuse_by_acl(c, p))
    return Executed::kDone;
  // Before the redirect: ASK for a key that expired in flight would let a write overtake its RESTORE.
  if (core.migration != nullptr && waits_for_migration(c, p)) [[unlikely]] {
    c.blocked = Blocked::kPostponed;
    return Executed::kPostponed;
  }
  if (core.keyspace.clustered() && !obeying_ && !c.flags.fake && redirect(c, p)) return Executed::kDone;
  // EXEC is judged by what it will run, and so is who calls a program.
  uint64_t flags = cmd->flags;
  if (cmd->program != Program::kNone) [[unlikely]]
    flags = scripts.command_flags(*cmd, dispatched_argv_);
  if (c.transaction != nullptr && cmd->fullname == "exec") flags |= c.transaction->command_flags;
  if (core.replica && c.flags.capa_redirect && !obeying_ && !core.keyspace.clustered()) [[unlikely]] {
    if ((flags & kCmdWrite) != 0 || ((flags & kCmdReadonly) != 0 && !c.flags.readonly)) {
      // Who of the two is the primary is being settled.
      if (core.pauses.scope_of(PauseReason::kFailover) != PauseScope::kNone) {
        c.blocked = Blocked::kPostponed;
        return Executed::kPostponed;
      }
      refer(c, cmd, "REDIRECT " + core.primary_address);
      return Executed::kDone;
    }
  }
  // Before keys have to go, clients that take too much do; perhaps this one.
  if (core.settings.maxmemory_clients != 0) [[unlikely]] {
    evict_clients();
    if (c.flags.close_asap) return Executed::kDone;
  }
  // What is evicted in the middle of a program would be gone for no reason that it could know.
  out_of_memory_ =
      core.settings.maxmemory != 0 && core.busy == nullptr && eviction.run() == EvictResult::kFail;
  if (out_of_memory_ && (flags & kCmdDenyoom) != 0 && (!obeying_ || c.flags.slot_import)) {
    reject(c, cmd, "OOM command not allowed when used memory > 'maxmemory'.");
    if (core.waiting.any_ready() && core.busy == nullptr) serve_ready();
    return Executed::kDone;
  }
  if (disk_failed() && ((flags & kCmdWrite) != 0 || cmd->fullname == "ping")) [[unlikely]] {
    if (!c.flags.primary) {
      // A replica's disk is of no concern to who reads from it.
      if (!core.replica || cmd->fullname != "ping") {
        reject(c, cmd, disk_error());
        return Executed::kDone;
      }
    } else if (!core.settings.replica_ignore_disk_write_errors) {
      core.log(LogLevel::kWarning, "Replica was unable to write command to disk.");
      core.hooks->emit(PanicEvent{});
    }
  }
  if ((flags & kCmdWrite) != 0 && !core.enough_good_replicas()) [[unlikely]] {
    reject(c, cmd, "NOREPLICAS Not enough good replicas to write.");
    return Executed::kDone;
  }
  if (core.replica && !obeying_) [[unlikely]] {
    if ((flags & kCmdWrite) != 0 && core.keyspace.replica_read_only) {
      reject(c, cmd, "READONLY You can't write against a read only replica.");
      return Executed::kDone;
    }
    if (!core.primary_alive && !core.settings.replica_serve_stale_data && !may(c, *cmd, flags, kCmdStale)) {
      reject(c, cmd, "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.");
      return Executed::kDone;
    }
  }
  if (c.flags.pubsub && reply.resp == 2 && !cmd->subscriber_may) [[unlikely]] {
    reject(c, cmd,
           "ERR Can't execute '" + cmd->fullname +
               "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this "
               "context");
    return Executed::kDone;
  }
  if (core.loading && !may(c, *cmd, flags, kCmdLoading)) {
    reject(c, cmd, "LOADING Valkey is loading the dataset in memory");
    return Executed::kDone;
  }
  if (core.loading_aside && (flags & kCmdNoAsyncLoading) != 0) [[unlikely]] {
    reject(c, cmd, "LOADING Valkey is loading the dataset in memory");
    return Executed::kDone;
  }
  if (core.busy != nullptr && (flags & kCmdAllowBusy) == 0) [[unlikely]] {
    reject(c, cmd, core.busy);
    return Executed::kDone;
  }
  // As for a replica, which a monitor once was a kind of.
  if ((c.flags.monitor || c.flags.replica) && (flags & (kCmdWrite | kCmdReadonly | kCmdMayReplicate)) != 0)
      [[unlikely]] {
    const char* error = "ERR Replica can't interact with the keyspace";
    reject(c, cmd, error);
    if (c.flags.replica && !c.flags.monitor) report_unexpected_error(c, error);
    return Executed::kDone;
  }
  // Nothing is exempt, not even CLIENT UNPAUSE; only replicas must get on, for a failover to succeed.
  const PauseScope pause = core.pauses.scope();
  if (pause != PauseScope::kNone && !c.flags.fake && !c.flags.replica && !c.flags.slot_import &&
      !c.flags.slot_export && (pause == PauseScope::kAll || (flags & (kCmdWrite | kCmdMayReplicate)) != 0)) {
    c.blocked = Blocked::kPostponed;
    return Executed::kPostponed;
  }
  if (exports.any() && (flags & (kCmdWrite | kCmdMayReplicate)) != 0 && !obeying_ && !c.flags.fake)
      [[unlikely]] {
    if (waits_for_export(c, p, flags)) {
      c.blocked = Blocked::kPostponed;
      return Executed::kPostponed;
    }
  }
  return dispatch(c, p);
}

inline Executed Engine::dispatch(Client& c, Pending& p) {
  const Command* cmd = p.command;
  if (core.slot_stats.on()) [[unlikely]]
    core.slot_stats.slot = std::max(slot_of_request(c, p), SlotStats::kNoSlot);
  const uint64_t wire_bytes = p.request.wire_bytes;
  const bool queued = c.transaction != nullptr && !cmd->ends_transaction;
  if (queued) {
    queue(c, p);
  } else {
    run(c, p);
  }
  if (core.slot_stats.on() && !c.waiting()) [[unlikely]]
    count_request(*cmd, wire_bytes);
  if (queued) return Executed::kDone;
  // Those who wait for what a program has done are served when it has ended.
  if (core.waiting.any_ready() && core.busy == nullptr) serve_ready();
  return c.waiting() ? Executed::kBlocked : Executed::kDone;
}

bool Engine::refuse_by_acl(Client& c, const Pending& p) {
  const bool queueing = c.transaction != nullptr;
  const AclVerdict verdict =
      check_acl(core, c.user, *p.command, dispatched_argv_, queueing ? c.transaction->db : c.db);
  if (verdict.allowed()) return false;
  const AclContext context = queueing ? AclContext::kMulti : AclContext::kToplevel;
  reject(c, p.command, "NOPERM " + acl_denied(core, c, *p.command, dispatched_argv_, verdict, context));
  return true;
}

void Engine::queue(Client& c, Pending& p) {
  Transaction& t = *c.transaction;
  if (int64_t db = 0; p.command->db_args == DbArgs::kSelect && parse_i64(p.request.argv[1], &db)) {
    if (db >= 0 && db < core.keyspace.databases()) t.db = static_cast<int>(db);
  }
  // What will be discarded anyway need not be kept.
  if (!t.refused && !(c.watching != nullptr && c.watching->changed)) {
    if (t.queue.empty()) t.queue.reserve(Transaction::kUsualSize);
    t.queue.push_back({SavedRequest(p.request), p.command, p.hash, p.slot});
    t.bytes += t.queue.back().request.bytes() + t.queue.back().request.argc() * sizeof(void*);
    const uint64_t flags = p.command->program == Program::kNone
                               ? p.command->flags
                               : scripts.command_flags(*p.command, {p.request.argv, p.request.argc});
    t.command_flags |= flags;
    t.common_flags &= flags;
  }
  c.reply.status("QUEUED");
}

void Engine::run(Client& c, Pending& p) {
  const bool outermost = core.executing == nullptr;
  if (outermost) core.pushes.begin(&c);
  run_command(c, p);
  if (!outermost) return;
  if (core.pushes.unfinished) [[unlikely]]
    finish_pushes();
  core.pushes.begin(nullptr);
}

void Engine::finish_pushes() {
  core.tracking.send_pending();
  std::vector<Client*> lagging;
  core.pushes.end(&lagging);
  for (Client* c : lagging) enforce_output_limit(*c);
}

void Engine::run_command(Client& c, Pending& p) {
  Command* cmd = p.command;
  Reply& reply = c.reply;
  const uint64_t written = reply.written();
  const uint64_t dirty = core.keyspace.dirty;
  Client* outer = core.executing;
  core.executing = &c;
  core.keyspace.no_touch = c.flags.no_touch;
  core.keyspace.ignore_expiry =
      obeying_ || (core.keyspace.import_mode && c.flags.import_source && !core.keyspace.is_replica);

  const std::span<const Slice> argv(p.request.argv, p.request.argc);
  Call call{core, c, *cmd, argv, p.request.bufs, p.hash, p.element_hash};
  const std::span<const Slice> outer_argv = std::exchange(c.argv, argv);
  const bool followed = stream.active() || exports.any();
  const bool streaming = followed && !replaying_ && (!obeying_ || c.flags.slot_import) &&
                         (!c.flags.fake || scripts.replicates_to() != kToNobody);
  // What commands left there while nobody read the stream concerns nobody.
  if (streaming && !core.stream_active) core.propagation.reset();
  core.stream_active = streaming;
  const uint64_t start = last_ticks_;
  cmd->handler(call);
  const uint64_t end = ticks();
  last_ticks_ = end;
  core.executing = outer;
  c.argv = outer_argv;
  if (replaying_) [[unlikely]]
    return;

  if (core.monitors.any() && !c.flags.rerunning && !core.loading &&
      !(cmd->flags & (kCmdSkipMonitor | kCmdAdmin))) [[unlikely]] {
    core.monitors.feed(c, call.argv, core.redacted_args);
  }
  // A client that tracks has read what its scripts read; the scripts themselves tell nothing.
  Client& tracker = *core.pushes.current();
  if (tracker.tracking != nullptr && (cmd->flags & kCmdReadonly) && !(cmd->flags & kCmdSkipMonitor))
      [[unlikely]] {
    core.tracking.remember(tracker, *cmd, call.argv);
  }

  uint64_t ns = ticks_to_ns(end - start);
  if (outer == nullptr) core.counters.eventloop_cmd_ns += ns;
  if (c.flags.rerunning) [[unlikely]]
    ns += std::exchange(core.rerun_ns, 0);
  if (c.blocked == Blocked::kKeys) [[unlikely]] {
    // It counts when it is through; what it may have propagated already (keys that were due) does not wait.
    c.waits->run_ns += ns;
    if (core.stream_active) propagate(call, false);
    return;
  }
  if (c.blocked == Blocked::kReplicas) [[unlikely]] {
    c.waits_for_replicas->run_ns = ns;
    return;
  }
  if (c.blocked == Blocked::kTask) [[unlikely]] {
    c.task->run_ns = ns;
    if (core.stream_active) propagate(call, false);
    return;
  }
  const auto usec = static_cast<int64_t>(ns / 1000);
  cmd->calls++;
  cmd->nsec += ns;
  if (core.slot_stats.on() && outer == nullptr) [[unlikely]] {
    core.slot_stats.add(core.slot_stats.slot,
                        {.cpu_us = static_cast<uint64_t>(usec), .bytes_out = reply.written() - written});
  }
  if (core.settings.latency_tracking) cmd->histogram.record(static_cast<int64_t>(ns));
  if (reply.errors() != 0) [[unlikely]]
    count_errors(c, cmd);
  c.commands++;
  core.counters.commands_processed++;
  load.after_command(core.counters.commands_processed, ns);

  // What follows is dated after the command.
  // But time stands still in a program.
  if (static_cast<uint64_t>(usec) > kLongCommandUs && !scripts.running()) update_clock();

  log_command(c, {*cmd, call.argv, p.request.wire_bytes}, usec, reply.written() - written);
  if (core.settings.latency_monitor_threshold_ms > 0) {
    latency_sample((cmd->flags & kCmdFast) ? "fast-command" : "command", usec);
  }
  // Less than before: the command has saved the data.
  if (core.stream_active) propagate(call, core.keyspace.dirty > dirty);
}

void Engine::replay(Client& c, Pending& p) {
  if (c.transaction != nullptr && !p.command->ends_transaction) {
    queue(c, p);
    return;
  }
  std::string error;
  c.reply.first_error = &error;
  c.last_command = p.command;
  replaying_ = true;
  run(c, p);
  replaying_ = false;
  c.reply.first_error = nullptr;
  if (!error.empty()) report_unexpected_error(c, error);
}

void Engine::run_nested(Client& c, Pending p) {
  const bool streaming = core.stream_active;
  Propagation outer_propagation;
  if (streaming) outer_propagation = std::exchange(core.propagation, {});
  const uint64_t outer_redacted = std::exchange(core.redacted_args, 0);
  const bool outer_blocking = c.flags.no_blocking;
  c.flags.no_blocking = true;
  nesting_++;
  if (p.hash == 0) p.hash_first_key(core.keyspace.clustered());
  run(c, p);
  nesting_--;
  c.flags.no_blocking = outer_blocking;
  core.redacted_args = outer_redacted;
  if (streaming) {
    core.propagation = std::move(outer_propagation);
  } else if (core.stream_active) {
    // A reader came meanwhile. The outer command began before it: only what is nested is propagated.
    core.propagation.reset();
    core.propagation.suppress();
  }
}

Engine::Aside::Aside(Engine* engine)
    : engine_(*engine),
      executing_(std::exchange(engine->core.executing, nullptr)),
      dispatched_argv_(engine->dispatched_argv_),
      propagation_(std::exchange(engine->core.propagation, {})),
      redacted_args_(engine->core.redacted_args),
      stream_active_(engine->core.stream_active) {
  engine_.core.pushes.set_aside(&pushes_);
}

Engine::Aside::~Aside() {
  engine_.core.pushes.take_back(&pushes_);
  engine_.core.stream_active = stream_active_;
  engine_.core.redacted_args = redacted_args_;
  engine_.core.propagation = std::move(propagation_);
  engine_.dispatched_argv_ = dispatched_argv_;
  engine_.core.executing = executing_;
  engine_.last_ticks_ = ticks();
}

// ------------------------------------------------------------------ propagation

void Engine::append(int db, std::span<const Slice> argv, uint8_t to) {
  if (core.replica) [[unlikely]] {
    // What its own clients write and what it evicts is its own affair; its replicas follow the primary.
    if (aof.active() && (to & kToAof) != 0) aof.insert(db, argv);
    return;
  }
  if (exports.any() && to != kToReplicas && db >= 0) [[unlikely]]
    exports.changed(db, slot_of_command(argv), argv);
  if (!stream.active()) return;
  if (to == kToAof) [[unlikely]] {
    if (aof.active()) aof.insert(db, argv);
    return;
  }
  const uint64_t begin = stream.append(db, argv);
  core.replication.count_command();
  if (to == kToReplicas && aof.active()) aof.exclude(begin);
}

void Engine::emit(int db, std::span<const Slice> argv, uint8_t to) {
  if (nesting_ == 0) {
    append(db, argv, to);
    return;
  }
  if (group_size_++ == 0) {
    group_first_.assign(argv.size(), {});
    for (size_t i = 0; i < argv.size(); i++) group_first_[i] = argv[i].str();
    group_first_db_ = db;
    group_first_to_ = to;
    return;
  }
  if (group_size_ == 2) {
    static const Slice kMulti[] = {{"MULTI", 5}};
    append(-1, kMulti);
    const std::vector<Slice> first(group_first_.begin(), group_first_.end());
    append(group_first_db_, first, group_first_to_);
  }
  append(db, argv, to);
}

void Engine::end_group() {
  if (group_size_ == 1) {
    const std::vector<Slice> first(group_first_.begin(), group_first_.end());
    append(group_first_db_, first, group_first_to_);
  } else if (group_size_ > 1) {
    static const Slice kExec[] = {{"EXEC", 4}};
    append(-1, kExec);
  }
  group_size_ = 0;
  group_first_.clear();
}

void Engine::propagate(const Call& call, bool changed) {
  Propagation& p = core.propagation;
  const uint64_t before = stream.offset();
  const int stream_db = stream.database();
  // A command that ran others has propagated through them.
  const bool nobody = p.replicas_only() && (!stream.active() || (aof.active() && stream.readers() == 1));
  const bool itself = (changed || (p.forced() && !nobody)) && !p.suppressed() && !p.rewritten();
  const size_t n = p.items_before().size() + p.items().size() + (itself ? 1 : 0);
  const uint8_t to = scripts.replicates_to();
  const int db = call.client.db;
  if (n > 0) {
    const auto append = [&](const Propagation::Item& item) {
      std::vector<Slice> argv;
      const char* at = item.bytes.data();
      for (const uint32_t size : item.sizes) {
        argv.emplace_back(at, size);
        at += size;
      }
      emit(item.db < 0 ? db : item.db, argv, to);
    };
    // A SCAN that finds several keys due deletes each for itself.
    const bool together = n > 1 && !(call.command.flags & kCmdTouchesArbitraryKeys);
    note_second();
    if (together) nesting_++;
    for (const auto& item : p.items_before()) append(item);
    if (itself) emit(db, call.argv, p.replicas_only() ? static_cast<uint8_t>(kToReplicas) : to);
    for (const auto& item : p.items()) append(item);
    if (together) nesting_--;
  }
  if (nesting_ == 0 && group_size_ > 0) end_group();
  if (core.slot_stats.on() && stream.offset() != before && !core.replica) [[unlikely]]
    count_replicated(stream.offset() - before, stream_db);
  if (stream.offset() != before) core.pushes.current()->write_offset = stream.offset();
  p.reset();
}

void Engine::log_to_commandlog(const Client& c, const Logged& what, int64_t usec, uint64_t reply_bytes) {
  if (what.command.flags & kCmdSkipCommandlog) return;
  const Settings& s = core.settings;
  const int64_t values[3] = {usec, static_cast<int64_t>(what.wire_bytes), static_cast<int64_t>(reply_bytes)};
  const int64_t limits[3] = {s.commandlog_execution_slower_than_us, s.commandlog_request_larger_than,
                             s.commandlog_reply_larger_than};
  const int64_t lengths[3] = {s.commandlog_slow_max_len, s.commandlog_large_request_max_len,
                              s.commandlog_large_reply_max_len};
  for (size_t i = 0; i < 3; i++) {
    if (limits[i] < 0 || lengths[i] == 0 || values[i] < limits[i]) continue;
    // What a program does is its caller's doing.
    const Client& who = c.flags.fake && scripts.running() ? *scripts.caller() : c;
    commandlog.push(static_cast<CommandLogType>(i), what.argv, core.redacted_args, values[i],
                    core.wall_ms / 1000, who.peer_address(), who.name, static_cast<size_t>(lengths[i]));
  }
}

bool Engine::enforce_output_limit(Client& c) {
  const bool replica = c.flags.replica && c.replica != nullptr;
  const size_t used = replica               ? c.replica->behind()
                      : c.flags.slot_export ? exports.remaining(c)
                                            : c.limited_output(core.settings.enforce_reply_list);
  if (c.flags.fake || c.flags.close_asap) return false;
  if (used == 0) {
    c.soft_limit_since_s = 0;
    return false;
  }
  OutputLimit limit = core.settings.output_limits[static_cast<size_t>(c.client_class()) % 3];
  // What is kept for partial synchronisations anyway costs a replica nothing.
  if (replica && limit.hard_bytes != 0) {
    limit.hard_bytes = std::max(limit.hard_bytes, core.replication.backlog_size);
  }
  bool over = core.settings.auth_required && !c.flags.ever_authenticated && used > kUnauthenticatedOutput;
  if (limit.hard_bytes != 0 && used >= limit.hard_bytes) over = true;
  if (limit.soft_bytes != 0 && used >= limit.soft_bytes) {
    const int64_t now = core.mono_s;
    if (c.soft_limit_since_s == 0) {
      c.soft_limit_since_s = now;
    } else if (now - c.soft_limit_since_s > limit.soft_seconds) {
      over = true;
    }
  } else {
    c.soft_limit_since_s = 0;
  }
  if (!over) return false;
  core.log(LogLevel::kWarning,
           "Client %s scheduled to be closed ASAP for overcoming of output buffer limits.",
           client_info(core, c, core.settings.hide_user_data_from_log).c_str());
  core.counters.output_buffer_limit_disconnections++;
  report_close_reason(c, "Output buffer limit reached (client-output-buffer-limit)");
  core.hooks->close(c);
  return true;
}

bool Engine::pause_loosened() {
  core.update_pauses();
  const PauseScope before = pause_scope_;
  pause_scope_ = core.pauses.scope();
  const bool opened = exports.opened();
  return pause_scope_ < before || opened;
}

void Engine::cron(int64_t hz) {
  update_clock();
  Keyspace& ks = core.keyspace;
  if (expires_actively()) {
    expire_cycle_.effort = static_cast<int>(core.settings.active_expire_effort);
    latency_sample("expire-cycle", static_cast<int64_t>(expire_cycle_.begin(hz)));
  }
  if (core.debug.active_expire) {
    if (ks.is_replica) {
      replica_keys_.run();
    } else {
      ks.replica_keys.clear();
    }
  }
  snapshot_upkeep_.cron();
  // Tables have been made as large as they will have to be.
  if (!core.loading) dicts_.run(core.settings.activerehashing, hz);
  if (!core.loading) defrag.cron(core.mono_us);
}

bool Engine::between_turns() {
  if (std::exchange(flushed_, false)) core.hooks->emit(FlushedEvent{});
  bool more = loading.run();
  if (saves.run()) more = true;
  if (sweeper.run()) more = true;
  if (exports.run()) more = true;
  if (snapshot_upkeep_.run()) more = true;
  if (defrag.is_due(core.mono_us)) {
    if (core.loading) {
      defrag.stop();
    } else {
      latency_sample("active-defrag-cycle", static_cast<int64_t>(defrag.run_slice()));
    }
  }
  if (eviction.running() && eviction.run() == EvictResult::kRunning) more = true;
  if (core.waiting.any_ready() && !core.loading) {
    // Who waited for a key that was evicted has a reply now, and may go on with the next turn.
    serve_ready();
    more = true;
  }
  if (!expire_cycle_.wants_time()) return more;
  if (!expires_actively()) {
    expire_cycle_.cancel();
    return more;
  }
  latency_sample("expire-cycle", static_cast<int64_t>(expire_cycle_.between_turns()));
  return expire_cycle_.unfinished() || more;
}

bool Engine::at_rest() const {
  return !flushed_ && loading.at_rest() && !saves.any() && !snapshot_upkeep_.unfinished() && !sweeper.any() &&
         !exports.any() && !eviction.running() && !core.waiting.any_ready() && !expire_cycle_.wants_time() &&
         !defrag.is_due(core.mono_us) && !wants_turn();
}

void Engine::key_modified(Database& db, Slice key, bool by_client) {
  if (core.watched.clients() > 0) core.watched.key_modified(db, key);
  if (core.tracking.interested()) core.tracking.key_modified(key, by_client ? core.executing : nullptr);
}

// "__keyspace@<db>__:<key>" tells the event, "__keyevent@<db>__:<event>" the key.
void Engine::notify(uint32_t, const char* event, Slice key, int db) {
  if (core.pubsub.topics(TopicKind::kChannel) + core.pubsub.topics(TopicKind::kPattern) == 0) return;
  const Slice name(event);
  const auto publish = [&](const char* kind, Slice to, Slice what) {
    channel_.assign(kind).append(std::to_string(db)).append("__:").append(to.data, to.size);
    core.pubsub.publish(channel_, what, nullptr, false);
  };
  if (core.keyspace.interest_notify & kNotifyKeyspace) publish("__keyspace@", key, name);
  if (core.keyspace.interest_notify & kNotifyKeyevent) publish("__keyevent@", name, key);
}

namespace {
Slice delete_command(bool lazy) { return lazy ? Slice("UNLINK", 6) : Slice("DEL", 3); }
}  // namespace

void Engine::propagate_delete(Database& db, Slice key, bool lazy) {
  if (!stream.active() && !exports.any()) return;
  const Slice name = delete_command(lazy);
  if (core.executing != nullptr) {
    core.propagation.before(db.id(), {name, key});
  } else {
    const Slice argv[] = {name, key};
    note_second();
    append(db.id(), argv);
  }
}

// Fields expire between commands only.
void Engine::propagate_field_delete(Database& db, Slice key, std::span<const Slice> fields, bool key_gone,
                                    bool lazy) {
  if (!stream.active() && !exports.any()) return;
  std::vector<Slice> argv{{"HDEL", 4}, key};
  argv.insert(argv.end(), fields.begin(), fields.end());
  note_second();
  // Clients of a replica shall see both or neither.
  nesting_++;
  emit(db.id(), argv);
  if (key_gone) {
    const Slice gone[] = {delete_command(lazy), key};
    emit(db.id(), gone);
  }
  nesting_--;
  end_group();
}

void Engine::aof_log(bool warning, const std::string& text) {
  core.log(warning ? LogLevel::kWarning : LogLevel::kNotice, "%s", text.c_str());
}

void Engine::aof_latency(const char* event, uint64_t us) { latency_sample(event, static_cast<int64_t>(us)); }

}  // namespace kvasir
