// Replication as commands meet it: what the primary sends is obeyed and passed on, clients that wait for
// replicas are told. See state/replication.h.
#include "engine/engine.h"
#include "persist/aof_object.h"
#include "state/events.h"

namespace kvasir {

// ------------------------------------------------------------------ as a replica

// The command as the primary sent it: the parser takes nothing but arrays from there.
void Engine::encode_as_it_came(const Request& r, std::string* out) {
  AofCommands commands(out);
  commands.begin(r.argc);
  for (uint32_t i = 0; i < r.argc; i++) commands.arg(r.argv[i]);
}

Executed Engine::dispatch_replicated(Client& c, Pending& p, std::string* error) {
  c.reply.first_error = error;
  obeying_ = true;
  const Executed how = check_and_dispatch(c, p);
  obeying_ = false;
  c.reply.first_error = nullptr;
  return how;
}

Executed Engine::execute_from_primary(Client& c, Pending& p) {
  const bool in_transaction = c.transaction != nullptr;
  const uint64_t dirty = core.keyspace.dirty;
  const size_t before = from_primary_.size();
  encode_as_it_came(p.request, &from_primary_);
  const Slice name = p.command == nullptr ? Slice() : Slice(p.command->fullname);
  std::string error;
  const Executed how = dispatch_replicated(c, p, &error);
  if (!error.empty()) report_unexpected_error(c, error);
  if (how == Executed::kPostponed) {
    from_primary_.resize(before);
    return how;
  }
  from_primary_changed_ |= core.keyspace.dirty > dirty;
  // Half a transaction is no state to be in: it counts, and goes on, when it is whole.
  if (c.transaction != nullptr) return how;
  const uint64_t begin = core.replication.pass_on(from_primary_, c.db);
  const bool belongs_to_aof = from_primary_changed_ || (!in_transaction && name == Slice("select"));
  if (!belongs_to_aof && aof.active()) aof.exclude(begin);
  from_primary_.clear();
  from_primary_changed_ = false;
  return how;
}

Executed Engine::import(Client& c, Pending& p) {
  std::string error;
  const Executed how = dispatch_replicated(c, p, &error);
  if (error.empty()) return how;
  const char* name = c.last_command == nullptr ? "<unknown>" : c.last_command->fullname.c_str();
  core.log(LogLevel::kWarning,
           "== CRITICAL == This slot-import-target is sending an error to its slot-import-source: '%s' after "
           "processing the command '%s'",
           error.c_str(), name);
  core.hooks->emit(ImportRefusedEvent{c.id, name, error});
  return how;
}

bool Engine::waits_for_export(const Client& c, const Pending& p, uint64_t flags) const {
  const int slot = slot_of_request(c, p);
  if (exports.gated(slot)) return true;
  if (handovers.empty()) return false;
  // FLUSHALL and scripts, also inside a transaction, can write to slots that the request does not name.
  return (slot < 0 && (flags & kCmdWrite) != 0) || p.command->program != Program::kNone ||
         p.command->fullname == "exec";
}

void Engine::report_close_reason(const Client& c, const char* reason) const {
  if (!c.flags.slot_export && !c.flags.slot_import) return;
  core.hooks->emit(SlotClientClosingEvent{c.id, reason});
}

void Engine::forget_primary() {
  from_primary_.clear();
  from_primary_changed_ = false;
  core.replication.owes_ack = false;
}

// An error that a client gets which should never get one: primary and replica have drifted apart.
void Engine::report_unexpected_error(Client& c, Slice error) {
  // The primary, a replica, or else the file that is being replayed.
  const bool primary = c.flags.primary, replica = c.flags.replica;
  const char* from = primary ? "replica" : replica ? "primary" : "server";
  const char* to = primary ? "primary" : replica ? "replica" : "AOF-loading-client";
  const Slice name = c.last_command == nullptr ? Slice("<unknown>") : Slice(c.last_command->fullname);
  core.log(LogLevel::kWarning,
           "== CRITICAL == This %s is sending an error to its %s: '%.*s' after processing the command '%.*s'",
           from, to, static_cast<int>(error.size), error.data, static_cast<int>(name.size), name.data);
  core.counters.unexpected_errors++;
  if (primary) core.replication.failed_commands++;
  const bool panic =
      (primary && core.keyspace.replica_read_only && core.settings.panic_on_replication_error) ||
      (!primary && !replica && core.settings.panic_on_aof_error);
  if (!panic) return;
  core.log(LogLevel::kWarning,
           "This %s panicked sending an error to its %s after processing the command '%.*s'", from, to,
           static_cast<int>(name.size), name.data);
  core.hooks->emit(PanicEvent{});
}

void Engine::acknowledge() {
  core.replication.owes_ack = false;
  Client* primary = core.replication.primary;
  if (primary == nullptr || primary->flags.close_asap) return;
  std::string text;
  AofCommands out(&text);
  out.begin(aof.active() ? 5 : 3);
  out.arg(Slice("REPLCONF"));
  out.arg(Slice("ACK"));
  out.arg(core.replication.offset());
  if (aof.active()) {
    out.arg(Slice("FACK"));
    out.arg(core.replication.offset_of(aof.synced_offset()));
  }
  primary->reply.muted = false;
  primary->reply.raw(text);
  primary->reply.muted = true;
  primary->output_added();
}

void Engine::turn_away_blocked() {
  std::vector<Client*> blocked;
  for (const auto& [id, c] : core.clients) {
    // Who reads only, and knows where, may wait here as well.
    const bool stays =
        c->flags.readonly && c->last_command != nullptr && (c->last_command->flags & kCmdWrite) == 0;
    // In a cluster those who wait for keys are told where these are now: cluster_changed().
    const bool keys = c->blocked == Blocked::kKeys && !core.keyspace.clustered();
    if ((keys || c->blocked == Blocked::kReplicas) && !stays) blocked.push_back(c);
  }
  for (Client* c : blocked) {
    if (c->blocked == Blocked::kKeys && c->flags.capa_redirect) {
      turn_away(*c, "REDIRECT " + core.primary_address);
    } else {
      c->flags.close_after_reply = true;
      turn_away(
          *c, "UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)");
    }
  }
}

void Engine::turn_away(Client& c, const std::string& error) {
  if (c.blocked == Blocked::kKeys) {
    core.waiting.unblock(&c);
  } else {
    core.replication.stop_waiting(&c);
  }
  core.keyspace.interest_ready = core.waiting.clients() > 0;
  c.blocked = Blocked::kNo;
  c.reply.muted = c.flags.reply_off || c.flags.reply_skip;
  c.reply.error(error);
  count_errors(c, nullptr);
  if (auto* cmd = const_cast<Command*>(c.last_command)) {
    cmd->calls++;
    cmd->rejected++;
  }
  c.unblocked();
}

// ------------------------------------------------------------------ as a primary

bool Engine::on_our_disk(uint64_t stream_offset) const {
  return core.settings.aof_enabled && aof.active() && aof.synced_offset() >= stream_offset;
}

void Engine::ask_for_acks() {
  core.replication.wants_acks = false;
  if (core.replication.replicas().empty()) return;
  static const Slice kAsk[] = {{"REPLCONF", 8}, {"GETACK", 6}, {"*", 1}};
  append(-1, kAsk, kToReplicas);
}

void Engine::ping_replicas() {
  static const Slice kPing[] = {{"PING", 4}};
  tell_replicas(kPing);
}

bool Engine::reached(const WaitsForReplicas& what, int64_t* replicas, bool* synced) const {
  *replicas = core.replication.count_reached(what.offset, what.aof);
  *synced = what.aof && on_our_disk(what.offset);
  return *replicas >= what.replicas && (*synced || !what.local);
}

void Engine::serve_waiting_for_replicas() {
  const std::vector<Client*> waiting = core.replication.waiting();
  for (Client* c : waiting) {
    const WaitsForReplicas& what = *c->waits_for_replicas;
    int64_t replicas = 0;
    bool synced = false;
    if (what.local && !core.settings.aof_enabled) {
      finish_wait(*c, [](Client& client) {
        client.reply.error("ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.");
      });
    } else if (reached(what, &replicas, &synced) ||
               (what.deadline_ms != kNoDeadline && what.deadline_ms <= core.mono_ms)) {
      finish_wait(*c, nullptr);
    }
  }
}

void Engine::finish_wait(Client& c, const std::function<void(Client&)>& reply) {
  const std::unique_ptr<WaitsForReplicas> what = core.replication.stop_waiting(&c);
  c.blocked = Blocked::kNo;
  c.reply.muted = c.flags.reply_off || c.flags.reply_skip;
  int64_t replicas = 0;
  bool synced = false;
  reached(*what, &replicas, &synced);
  if (reply) {
    reply(c);
  } else if (what->aof) {
    c.reply.array(2);
    c.reply.integer(synced ? 1 : 0);
    c.reply.integer(replicas);
  } else {
    c.reply.integer(replicas);
  }
  wait_ended(c, what->run_ns);
}

}  // namespace kvasir
