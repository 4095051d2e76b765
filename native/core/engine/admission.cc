#include "engine/admission.h"

#include <cstdio>
#include <cstring>

#include "commands/memory_room.h"
#include "commands/module_dialect.h"
#include "engine/cluster/group.h"
#include "engine/cluster/key_migration.h"
#include "engine/cluster/redirect.h"
#include "engine/cluster/slot_export.h"
#include "engine/database_ports.h"
#include "engine/memory/client_limits.h"
#include "engine/memory/database_limits.h"
#include "engine/memory/eviction.h"
#include "engine/replication/propagator.h"
#include "engine/replication/replication_throttle.h"
#include "engine/scripting/scripts.h"
#include "engine/slicing/sliced_commands.h"
#include "engine/stats/command_stats.h"
#include "persist/aof/aof_writer.h"
#include "search/commands/unsupported.h"
#include "state/core.h"
#include "state/events.h"

namespace kvasir {

namespace {

bool is_exec(const Client& c, const Command& command) {
  return c.transaction != nullptr && command.has(Trait::kRunsTransaction);
}

// Whether the request has `flag`, a flag that permits it in some server state. For EXEC, all queued commands
// must have the flag too.
bool is_permitted(const Client& c, const Command& command, uint64_t flags, uint64_t flag) {
  return (flags & flag) != 0 && (!is_exec(c, command) || (c.transaction->common_flags & flag) != 0);
}

// A function may have been replaced by one with other flags since its call was queued.
uint64_t transaction_flags(const Scripts& scripts, const Transaction& transaction) {
  uint64_t flags = transaction.command_flags;
  for (const Transaction::Queued& queued : transaction.queue) {
    if (queued.command->program == Program::kFunction)
      flags |= scripts.command_flags(*queued.command, queued.request.args());
  }
  return flags;
}

// Whether the request is only added to a transaction.
bool is_queued(const Client& c, const Command& command) {
  return c.transaction != nullptr && !command.has(Trait::kSkipsQueue);
}

// Whether the request may do what `flag` declares. A script without flags declares nothing, and may be inside
// a transaction.
bool may_have_flag(const Client& c, const Command& command, uint64_t flags, uint64_t flag) {
  return (flags & flag) != 0 ||
         ((flags & kCmdMayReplicate) != 0 && (command.program != Program::kNone || is_exec(c, command)));
}

bool may_wait_for_memory(const Client& c) {
  return !c.flags.primary && !c.flags.fake && c.resumed == nullptr;
}

// In a cluster, a command that changes an index waits for requests that its node sends, also to itself
// (src/search/links.ts): the change, and ASKING with a deletion for each document of FT.DROPINDEX DD.
bool is_part_of_index_change(const Client& c, const Command& command) {
  return command.fullname == "ft._shardwrite" || (c.user == nullptr && c.flags.asking);
}

bool is_exempt_from_throttle(const Client& c, const Pending& p) {
  // As in a pause, replica and slot migration links do not wait behind the writers.
  if (c.flags.replica || c.flags.slot_import || c.flags.slot_export) return true;
  // A blocked client is served at once, or a later client would take the element that it was waiting for.
  if (c.resumed != nullptr) return true;
  const Command& command = *p.command;
  // CLUSTER SETSLOT, and the CLUSTER SYNCSLOTS that opens an import. Their senders time out.
  if ((command.flags & (kCmdAdmin | kCmdWrite)) == kCmdAdmin) return true;
  // Sentinel publishes and pings on the same connection, and fails over if the PING is answered late.
  return command.has(Trait::kPublishes) && command.first_key == 0 &&
         equals_nocase(p.request.argv[1], "__sentinel__:hello");
}

constexpr const char* kNoAuth = "NOAUTH Authentication required.";
constexpr const char* kLoadingError = "LOADING Valkey is loading the dataset in memory";

// Whether writes are paused until the controller decides, which has no time limit.
bool awaits_controller(const Core& core, int db) {
  return core.commits.enabled && core.keyspace.clustered() && (core.is_replica() || !is_up_for(core, db)) &&
         core.pauses.scope_of(PauseReason::kClient) == PauseScope::kNone;
}

}  // namespace

std::string malformed_request_error(const Request& r, const Command* command) {
  const bool container = command != nullptr && command->is_container && r.argc > 1;
  if (command != nullptr && !container) {
    if (command->accepts(r.argc)) return {};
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
  } else if (const char* const feature = search::unsupported_feature_of(r.argv[0])) {
    snprintf(text, sizeof text, "unknown command '%.128s': search does not support %s",
             r.argv[0].str().c_str(), feature);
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
  // Line breaks from the arguments become spaces. As in Valkey, trailing blanks are kept.
  for (char* p = text; *p != 0; p++) {
    if (*p == '\r' || *p == '\n') *p = ' ';
  }
  return text;
}

Admission::Admission(Core* core, const Parts& parts) : core_(*core), parts_(parts) {}

[[gnu::always_inline]] inline bool Admission::refuse_invalid(Client& c, const Pending& p) {
  const Command& cmd = *p.command;
  if (core_.settings.auth_required && !c.flags.authenticated && (cmd.flags & kCmdNoAuth) == 0)
    return reject(c, p, kNoAuth);
  // Nothing before this line may read an argument.
  if (!cmd.accepts(p.request.argc)) return reject(c, p, "ERR " + malformed_request_error(p.request, &cmd));
  if ((cmd.flags & kCmdProtected) != 0 && refuse_protected(c, p)) [[unlikely]]
    return true;
  if (c.transaction != nullptr && (cmd.flags & kCmdNoMulti) != 0) {
    return reject(c, p, "ERR Command '" + cmd.fullname + "' not allowed inside a transaction");
  }
  return c.user != nullptr && c.user->restricted && !c.flags.primary && refuse_by_acl(c, p);
}

[[gnu::always_inline]] inline bool Admission::refuse_in_current_state(Client& c, const Pending& p,
                                                                      uint64_t flags) {
  const Command& cmd = *p.command;
  if (c.flags.pubsub && c.reply.resp == 2 && !cmd.has(Trait::kServesSubscriber)) [[unlikely]] {
    return reject(
        c, p,
        "ERR Can't execute '" + cmd.fullname +
            "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context");
  }
  if (core_.is_loading() && !is_permitted(c, cmd, flags, kCmdLoading)) return reject(c, p, kLoadingError);
  if (core_.is_loading_aside() && (flags & kCmdNoAsyncLoading) != 0) return reject(c, p, kLoadingError);
  if (core_.busy != nullptr && (flags & kCmdAllowBusy) == 0) return reject(c, p, core_.busy);
  if ((c.flags.monitor || c.flags.replica) && (flags & (kCmdWrite | kCmdReadonly | kCmdMayReplicate)) != 0)
      [[unlikely]] {
    const char* error = "ERR Replica can't interact with the keyspace";
    reject(c, p, error);
    if (!c.flags.monitor) parts_.stats.report_unexpected_error(c, error);
    return true;
  }
  return false;
}

[[gnu::flatten, gnu::noinline]] bool Admission::is_near_a_limit(const Client& c, const Pending& p) const {
  const Settings& settings = core_.settings;
  if (settings.maxmemory != 0 ? !parts_.eviction.is_idle() : container_.is_full()) return true;
  if (settings.maxmemory_clients != 0 &&
      core_.client_memory.limited_bytes() >
          client_memory_limit(settings.maxmemory_clients, settings.maxmemory))
    return true;
  return is_limited_write(p.command->flags) && parts_.limits.is_near_limit(c, p);
}

[[gnu::flatten, gnu::noinline]] void Admission::begin_measuring(const Client& c, const Pending& p) {
  parts_.limits.begin_command(c, c.db, p);
}

bool Admission::serves_reads() const {
  if (!core_.is_replica()) return !is_in_group(core_) || leads_group(core_);
  return core_.primary_alive && (!is_in_group(core_) || core_.cluster.up());
}

bool Admission::is_open() const {
  return core_.migration == nullptr && serves_reads() && !disk_failed() && core_.enough_good_replicas() &&
         core_.keyspace.mode.load == ServerMode::Load::kNone && core_.busy == nullptr &&
         core_.pauses.scope() == PauseScope::kNone && !gates_writes_ && core_.delays.first_ended_client == 0;
}

bool Admission::is_open_to(const Client& c) const {
  return c.user != nullptr && (c.flags.authenticated || !core_.settings.auth_required) &&
         c.transaction == nullptr && !c.flags.pubsub && !c.flags.monitor && !c.flags.replica &&
         !c.flags.in_reserve && (!c.flags.capa_redirect || c.flags.readonly || !core_.is_replica());
}

Verdict Admission::check(Client& c, const Pending& p, Origin origin) {
  if (c.flags.in_reserve && refuse_in_reserve(c, p)) [[unlikely]]
    return Verdict::kRefused;
  if (p.command == nullptr || (p.command->is_container && p.request.argc > 1)) [[unlikely]] {
    refuse_unknown(c, p);
    return Verdict::kRefused;
  }
  const Command& cmd = *p.command;
  const bool from_client = origin == Origin::kClient;
  c.last_command = &cmd;
  if (refuse_invalid(c, p)) return Verdict::kRefused;
  if (c.flags.on_database_port && refuse_on_database_port(c, p)) [[unlikely]]
    return Verdict::kRefused;
  // Checked before the redirect: if a key expires during its MIGRATE, an ASK would let a write reach the
  // target before the key's RESTORE.
  if (core_.migration != nullptr && waits_for_migration(core_, c, p)) [[unlikely]]
    return postpone(c, Delay::kMigrate);
  if (core_.keyspace.clustered() && from_client && !c.flags.fake) {
    if (!has_one_served_key(p) && refuse_other_slot(c, p)) return Verdict::kRefused;
  }

  // A script has the flags that it declares, and EXEC the union of its queued commands' flags.
  uint64_t flags = cmd.flags;
  if (cmd.program != Program::kNone) [[unlikely]]
    flags = parts_.scripts.command_flags(cmd, p.args());
  if (is_exec(c, cmd)) {
    flags |= transaction_flags(parts_.scripts, *c.transaction);
    // An EXEC with conditions (IFEQ, NX, ...) reads keys, so it counts as a read command.
    if (p.request.argc > 1) flags = (flags | kCmdReadonly) & ~(kCmdLoading | kCmdStale);
  }
  const bool writes = (flags & kCmdWrite) != 0;

  if (is_in_group(core_) && !leads_group(core_) && from_client && !c.flags.fake) [[unlikely]] {
    switch (route_in_group(core_, c, cmd.program == Program::kNone ? flags : flags | kCmdReadonly)) {
      case GroupRoute::kHere:
        break;
      case GroupRoute::kRedirect:
        redirect(c, p, group_redirect(core_, c));
        return Verdict::kRefused;
      case GroupRoute::kUnavailable:
        // Other nodes name a cut-off primary until they replace it, so its clients can come back to it.
        if (core_.has_led_group && !core_.is_replica()) dismiss_from_group(core_, c);
        reject(c, p, kNotServing);
        return Verdict::kRefused;
    }
  } else if (core_.is_replica() && c.flags.capa_redirect && from_client && !core_.keyspace.clustered())
      [[unlikely]] {
    if (writes || ((flags & kCmdReadonly) != 0 && !c.flags.readonly)) {
      // During FAILOVER it is not yet known which of the two servers will be the primary.
      if (parts_.propagator.failing_over()) return postpone(c, Delay::kPause);
      redirect(c, p, "REDIRECT " + core_.primary_address);
      return Verdict::kRefused;
    }
  }
  // Clients are evicted before keys are. The requesting client may be among them.
  if (parts_.client_limits.limits_total()) [[unlikely]] {
    parts_.client_limits.evict_clients();
    if (c.flags.close_asap) return Verdict::kRefused;
  }
  // No key is evicted in the middle of a busy script.
  const bool has_maxmemory = core_.settings.maxmemory != 0;
  const bool out_of_memory = has_maxmemory ? core_.busy == nullptr && !make_room(c, cmd, flags)
                                           : (from_client || c.flags.slot_import) && container_.is_full();
  const bool is_limited = is_limited_write(flags) && core_.busy == nullptr;
  MemoryVerdict memory;
  if (out_of_memory && (flags & kCmdDenyoom) != 0 && origin != Origin::kPrimary) {
    memory = exceeds(server_memory_limit(core_), c.db);
  } else if (is_limited && !core_.is_loading()) {
    memory = parts_.limits.check_request(c, p, flags);
  }
  if (!memory) [[unlikely]] {
    reject(c, p, refuse_oom(core_, cmd, memory.error()));
    return Verdict::kRefused;
  }
  if (disk_failed() && refuse_on_disk_error(c, p, flags)) [[unlikely]]
    return Verdict::kRefused;
  if (writes && !core_.enough_good_replicas()) [[unlikely]] {
    reject(c, p, "NOREPLICAS Not enough good replicas to write.");
    return Verdict::kRefused;
  }
  if (core_.is_replica() && from_client && refuse_on_replica(c, p, flags)) [[unlikely]]
    return Verdict::kRefused;
  if (refuse_in_current_state(c, p, flags)) return Verdict::kRefused;
  if (core_.pauses.scope() != PauseScope::kNone && is_paused(c, flags)) [[unlikely]] {
    if (!awaits_controller(core_, c.db)) return postpone(c, Delay::kPause);
    // A cluster does not log messages, and a replica's clients cannot change its log.
    if (!core_.is_replica() && (cmd.flags & kCmdPubsub) == 0) {
      reject(c, p, "CLUSTERDOWN The cluster is down");
      return Verdict::kRefused;
    }
  }
  if (const Delay delay = find_delay(c, p, flags, origin); delay != Delay::kNone) [[unlikely]]
    return postpone(c, delay);
  if (is_limited && !is_queued(c, cmd)) begin_measuring(c, p);
  return out_of_memory ? Verdict::kAdmittedOutOfMemory : Verdict::kAdmitted;
}

bool Admission::make_room(const Client& c, const Command& command, uint64_t flags) {
  const bool grows = may_have_flag(c, command, flags, kCmdDenyoom);
  if (c.flags.slot_import && grows && parts_.eviction.refuses_import(c.id)) return false;
  return parts_.eviction.run(grows && !may_wait_for_memory(c)) != EvictResult::kFail;
}

// The handshake begins with a PING, which a client must not take for a welcome. It gets the error, and a
// replica goes on in spite of that.
bool Admission::refuse_in_reserve(Client& c, const Pending& p) {
  if (p.command != nullptr && p.command->has(Trait::kOpensReplication)) return false;
  const bool is_first_ping =
      p.command != nullptr && p.command->has(Trait::kChecksHealth) && c.last_command == nullptr;
  c.last_command = p.command;
  c.flags.close_after_reply = !is_first_ping;
  return reject(c, Pending{p.request}, kMaxClientsError);
}

void Admission::refuse_unknown(Client& c, const Pending& p) {
  const Request& r = p.request;
  c.last_command = nullptr;
  // An HTTP request: a browser or proxy has connected to this port.
  if (p.command == nullptr && (equals_nocase(r.argv[0], "host:") || equals_nocase(r.argv[0], "post"))) {
    core_.log(LogLevel::kWarning,
              "Possible SECURITY ATTACK detected. It looks like somebody is sending POST or Host: commands "
              "to Valkey. This is likely due to an attacker attempting to use Cross Protocol Scripting to "
              "compromise your Valkey instance. Connection from %s aborted.",
              c.peer_address().c_str());
    return core_.hooks->close(c);
  }
  // The rejection is not counted in any command's statistics, not even in those of an unknown subcommand's
  // container.
  const Pending unknown{r};
  const bool authenticated = !core_.settings.auth_required || c.flags.authenticated;
  reject(c, unknown, authenticated ? "ERR " + malformed_request_error(r, p.command) : kNoAuth);
}

// Applies enable-debug-command to DEBUG, and enable-module-command to the subcommands of MODULE.
bool Admission::refuse_protected(Client& c, const Pending& p) {
  const bool debug = p.command->parent == nullptr;
  const Access access = debug ? core_.settings.debug_command : core_.settings.module_command;
  if (access == Access::kAll || (access == Access::kLocal && c.peer_is_loopback())) return false;
  const std::string container = debug ? "DEBUG" : "MODULE";
  const std::string setting = debug ? "enable-debug-command" : "enable-module-command";
  return reject(
      c, p,
      "ERR " + container + " command not allowed. If the " + setting +
          " option is set to \"local\", you can run it from a local connection, otherwise you need to set "
          "this option in the configuration file, and then restart the server.");
}

bool Admission::refuse_on_database_port(Client& c, const Pending& p) {
  // The client is being dismissed. It could follow no redirect, but it repeats a request that has no reply.
  if (!serves_database(core_, c.db)) {
    c.flags.close_after_reply = true;
    return true;
  }
  const std::string error = database_port_refusal(c, p);
  return !error.empty() && reject(c, p, error);
}

bool Admission::refuse_by_acl(Client& c, const Pending& p) {
  // The default user needs no password, but may not use the database of this port.
  if (c.flags.on_database_port && !c.flags.authenticated && (p.command->flags & kCmdNoAuth) == 0) [[unlikely]]
    return reject(c, p, kNoAuth);
  const bool queueing = c.transaction != nullptr;
  // The conditions of EXEC are tested before any queued SELECT runs.
  const int db = queueing && !is_exec(c, *p.command) ? c.transaction->db : c.db;
  const AclVerdict verdict = check_acl(core_, c.user, *p.command, p.args(), db);
  if (verdict.allowed()) return false;
  if (p.command->has(Trait::kNamesLibrary)) note_client_library(c, p.args());
  const AclContext context = queueing ? AclContext::kMulti : AclContext::kToplevel;
  return reject(c, p, "NOPERM " + acl_denied(core_, c, *p.command, p.args(), verdict, context));
}

bool Admission::refuse_other_slot(Client& c, const Pending& p) {
  const std::string error = redirect_error(core_, parts_.scripts, c, p);
  if (error.empty()) return false;
  redirect(c, p, error);
  return true;
}

bool Admission::refuse_on_disk_error(Client& c, const Pending& p, uint64_t flags) {
  const bool ping = p.command->has(Trait::kChecksHealth);
  if ((flags & kCmdWrite) == 0 && !ping) return false;
  // A replica still serves reads, so its clients' PING succeeds.
  if (!c.flags.primary) return !(core_.is_replica() && ping) && reject(c, p, disk_error());
  // A write from the primary is fatal here, but its PING is not: a PING has nothing to persist, and the disk
  // may still recover before the next write.
  if (!ping && !core_.settings.replica_ignore_disk_write_errors) {
    core_.log(LogLevel::kWarning, "Replica was unable to write command to disk.");
    core_.hooks->emit(PanicEvent{});
  }
  return false;
}

bool Admission::refuse_on_replica(Client& c, const Pending& p, uint64_t flags) {
  if ((flags & kCmdWrite) != 0 && core_.keyspace.replica_read_only) {
    dismiss_from_group(core_, c);
    return reject(c, p, "READONLY You can't write against a read only replica.");
  }
  if (core_.primary_alive) return false;
  if (core_.holds_replies() && !core_.is_loading() && (flags & kCmdReadonly) != 0 &&
      core_.has_uncommitted_writes())
    return reject(c, p, "MASTERDOWN Link with MASTER is down and the last writes may not be committed.");
  if (core_.settings.replica_serve_stale_data || is_permitted(c, *p.command, flags, kCmdStale)) return false;
  return reject(c, p, "MASTERDOWN Link with MASTER is down and replica-serve-stale-data is set to 'no'.");
}

// No command is exempt, not even CLIENT UNPAUSE. Replica and slot migration links are never paused, or a
// failover could not finish.
bool Admission::is_paused(const Client& c, uint64_t flags) const {
  if (c.flags.fake || c.flags.replica || c.flags.slot_import || c.flags.slot_export) return false;
  return core_.pauses.scope() == PauseScope::kAll || (flags & (kCmdWrite | kCmdMayReplicate)) != 0;
}

Delay Admission::find_delay(const Client& c, const Pending& p, uint64_t flags, Origin origin) {
  if ((gates_writes_ || core_.delays.first_ended_client != 0) && origin == Origin::kClient) [[unlikely]] {
    if (const Delay delay = find_write_delay(c, p, flags); delay != Delay::kNone) return delay;
  }
  if (core_.keyspace.hold().holder != nullptr) [[unlikely]] {
    if (const Delay delay = parts_.sliced.find_delay(c, p); delay != Delay::kNone) return delay;
  }
  if (!parts_.eviction.running() || !may_wait_for_memory(c) || is_queued(c, *p.command) ||
      !may_have_flag(c, *p.command, flags, kCmdDenyoom)) {
    return Delay::kNone;
  }
  // Postponing an ended client for its input would slow no sender and free nothing, and would hold up all
  // writes.
  const size_t input = c.id == core_.delays.first_ended_client
                           ? 0
                           : p.request.wire_bytes + (c.transaction == nullptr ? 0 : c.transaction->bytes);
  return parts_.eviction.admit_growth(input) ? Delay::kNone : Delay::kMemory;
}

Delay Admission::find_write_delay(const Client& c, const Pending& p, uint64_t flags) {
  if ((flags & (kCmdWrite | kCmdMayReplicate)) == 0 || c.flags.fake) return Delay::kNone;
  if (waits_for_handover(c, p, flags)) return Delay::kHandover;
  const Command& command = *p.command;
  const uint64_t first_ended = core_.delays.first_ended_client;
  if (first_ended == c.id) return Delay::kNone;
  const bool is_exempt = is_exempt_from_throttle(c, p);
  // The synchronous client cannot wait, and has no earlier connection whose writes it could pass.
  if (first_ended != 0 && !is_exempt && !c.flags.no_blocking && !is_queued(c, command) &&
      may_have_flag(c, command, flags, kCmdWrite) && !is_part_of_index_change(c, command)) {
    return Delay::kEndedClient;
  }
  const bool is_gated = parts_.exports.any() && parts_.exports.gated(slot_of_request(core_, c, p));
  return is_gated || (!is_exempt && parts_.throttle.holds_write()) ? Delay::kThrottle : Delay::kNone;
}

bool Admission::waits_for_handover(const Client& c, const Pending& p, uint64_t flags) const {
  if (!parts_.exports.any_handover()) return false;
  const int slot = slot_of_request(core_, c, p);
  if (parts_.exports.hands_over(slot)) return true;
  // FLUSHALL and scripts, also inside a transaction, can write to slots that the request does not name.
  return (slot < 0 && (flags & kCmdWrite) != 0) || p.command->program != Program::kNone ||
         p.command->has(Trait::kRunsTransaction);
}

bool Admission::reject(Client& c, const Pending& p, Slice error) {
  if (p.command != nullptr) p.command->rejected++;
  if (c.transaction != nullptr) {
    c.transaction->refused = true;
    c.transaction->drop_queue();
  }
  if (p.command != nullptr && p.command->has(Trait::kRunsTransaction)) {
    core_.watched.unwatch(&c);
    c.transaction.reset();
    const std::string text = error.str();
    c.reply.error("EXECABORT Transaction discarded because of: " +
                  (text.starts_with("ERR ") ? text.substr(4) : text));
    // Monitors saw MULTI, so they are shown the end of the transaction.
    if (core_.monitors.any()) core_.monitors.feed(c, p.args(), 0);
  } else {
    c.reply.error(error);
  }
  parts_.stats.count_errors(c, nullptr);
  return true;
}

void Admission::redirect(Client& c, const Pending& p, const std::string& error) {
  if (!is_exec(c, *p.command)) {
    reject(c, p, error);
    return;
  }
  core_.watched.unwatch(&c);
  c.transaction.reset();
  p.command->rejected++;
  c.reply.error(error);
  parts_.stats.count_errors(c, nullptr);
}

bool Admission::disk_failed() const {
  return core_.settings.saves_failed || (parts_.aof.active() && parts_.aof.write_error() != 0);
}

std::string Admission::disk_error() const {
  if (!core_.settings.saves_failed) {
    return std::string("MISCONF Errors writing to the AOF file: ") + strerror(parts_.aof.write_error());
  }
  return "MISCONF Valkey is configured to save RDB snapshots, but it's currently unable to persist to disk. "
         "Commands that may modify the data set are disabled, because this instance is configured to report "
         "errors during writes if RDB snapshotting fails (stop-writes-on-bgsave-error option). Please check "
         "the Valkey logs for details about the RDB error.";
}

Verdict Admission::postpone(Client& c, Delay reason) {
  core_.delays.set(&c.delay, {reason});
  // Records the pause now. It may begin and end between two calls of refresh_pauses(), which would then not
  // notice that this request can be retried.
  pause_scope_ = std::max(pause_scope_, core_.pauses.scope());
  return Verdict::kPostponed;
}

bool Admission::refresh_pauses() {
  core_.update_pauses();
  const PauseScope before = pause_scope_;
  pause_scope_ = core_.pauses.scope();
  const bool opened = parts_.exports.opened();
  const bool released = parts_.sliced.released();
  const bool unthrottled = parts_.throttle.update();
  const bool has_room = parts_.eviction.released();
  in_container_ = core_.spare_memory.cgroup_stat_path.empty() ? 0 : 1;
  gates_writes_ = parts_.exports.any() || parts_.throttle.active();
  const Delays& delays = core_.delays;
  return pause_scope_ < before || opened || released || unthrottled || has_room ||
         (delays.first_ended_client == 0 && delays.clients(Delay::kEndedClient) > 0);
}

}  // namespace kvasir
