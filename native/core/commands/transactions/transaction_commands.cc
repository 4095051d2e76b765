// MULTI, EXEC, DISCARD, WATCH, UNWATCH.
#include "commands/cold_keys.h"
#include "commands/handlers.h"
#include "commands/key_batch.h"
#include "commands/memory_room.h"
#include "keyspace/plain_string.h"
#include "state/core.h"
#include "state/requests/command_keys.h"
#include "state/requests/selected_database.h"

namespace kvasir {

namespace {

void end_transaction(const Call& call) {
  call.core.watched.unwatch(&call.client);
  call.client.transaction.reset();
}

// The first key of this many upcoming commands is prefetched. A SELECT among them only wastes the prefetch.
constexpr size_t kPrefetched = 16;
void prefetch_keys(const Call& call, const std::vector<Transaction::Queued>& queue, size_t from) {
  const size_t end = std::min(queue.size(), from + kPrefetched);
  const Database& db = call.db();
  for (size_t i = from; i < end; i++) {
    if (queue[i].hash != 0) db.prefetch_bucket(KeyRef({}, queue[i].hash, queue[i].slot));
  }
  for (size_t i = from; i < end; i++) {
    if (queue[i].hash != 0) db.prefetch_entry(KeyRef({}, queue[i].hash, queue[i].slot));
  }
}

void multi_command(Call& call) {
  if (call.client.transaction != nullptr) return call.reply().error("ERR MULTI calls can not be nested");
  call.client.transaction = std::make_unique<Transaction>();
  call.client.transaction->db = call.client.db;
  call.client.flags.used_transactions = true;
  call.reply().ok();
}

void discard_command(Call& call) {
  if (call.client.transaction == nullptr) return call.reply().error("ERR DISCARD without MULTI");
  end_transaction(call);
  call.reply().ok();
}

// Rechecks the ACLs, which may have changed since the command was queued. Returns true after replying with an
// error.
bool reject_if_acl_denies(const Call& call, const Transaction::Queued& queued) {
  const Client& c = call.client;
  const std::span<const Slice> argv = queued.request.args();
  const AclVerdict verdict = check_acl(call.core, c.user, *queued.command, argv, c.db);
  if (verdict.allowed()) return false;
  acl_denied(call.core, c, *queued.command, argv, verdict, AclContext::kMulti);
  const char* why = verdict.denied == Denied::kCommand ? "no permission to execute the command or subcommand"
                    : verdict.denied == Denied::kKey   ? "no permission to touch the specified keys"
                    : verdict.denied == Denied::kChannel
                        ? "no permission to access one of the channels used as arguments"
                        : "no permission";
  call.reply().errorf(
      "NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. This "
      "command is no longer allowed for the following reason: %s",
      why);
  return true;
}

// A command was routed by the database for which it was queued. The client is in another one if a SELECT was
// refused, or a login has selected one. Returns true after replying with an error.
bool reject_in_other_database(const Call& call, const Transaction::Queued& queued, int queued_db) {
  if (call.client.db == queued_db || !call.ks().whole.any() || queued.command->db_args == DbArgs::kSelect)
    return false;
  queued.command->rejected++;
  call.reply().errorf("ERR The command was queued for database %d, but the connection is in database %d",
                      queued_db, call.client.db);
  return true;
}

// EXEC [IFEQ key value | IFNE key value | NX key | XX key] ...
// False: a condition is malformed or does not hold, and the reply was sent.
bool exec_conditions_hold(const Call& call) {
  const auto abort = [&](const char* reason) {
    call.reply().errorf("EXECABORT Transaction discarded because of: %s", reason);
    return false;
  };
  if (!has_valid_exec_conditions(call.argv)) return abort("invalid check condition syntax");
  constexpr uint32_t kPeekFlags = Keyspace::kNoTouch | Keyspace::kNoStats | Keyspace::kNoNotify;
  for (int i = 1; i < call.argc();) {
    const bool compares = exec_condition_size(call.argv, static_cast<size_t>(i)) == 3;
    const Entry* e = call.ks().lookup_read(call.db(), call.key(i + 1), kPeekFlags);
    bool matches = e != nullptr;
    if (compares && matches) {
      if (e->type() != Type::kString)
        return abort("WRONGTYPE Operation against a key holding the wrong kind of value");
      matches = PlainString(*e).bytes() == call.arg(i + 2);
    }
    if (matches != is_word(call.arg(i), compares ? "ifeq" : "xx")) {
      call.reply().null_array();
      return false;
    }
    i += compares ? 3 : 2;
  }
  return true;
}

void exec_command(Call& call) {
  Client& c = call.client;
  if (c.transaction == nullptr) return call.reply().error("ERR EXEC without MULTI");
  const bool refused = c.transaction->refused;
  if (refused || call.core.watched.broken(c)) {
    end_transaction(call);
    if (refused) {
      call.reply().error("EXECABORT Transaction discarded because of previous errors.");
    } else {
      call.reply().null_array();
    }
    return;
  }
  // Takes the transaction out of the client, because a queued command may change the client's state. RESET
  // cannot be queued, but a CLIENT KILL of this client can.
  const std::unique_ptr<Transaction> transaction = std::move(c.transaction);
  end_transaction(call);
  // The queued commands are propagated, not EXEC itself.
  call.propagation().suppress();
  if (call.argc() > 1 && !exec_conditions_hold(call)) return;
  call.reply().array(static_cast<int64_t>(transaction->queue.size()));
  std::vector<Transaction::Queued>& queue = transaction->queue;
  // After a write has failed for lack of memory no other runs, because it might delete that write's source.
  bool lacks_memory = false;
  int queued_db = c.db;
  for (size_t i = 0; i < queue.size(); i++) {
    if (i % kPrefetched == 0) prefetch_keys(call, queue, i);
    for (size_t j = i;
         call.core.tier != nullptr && i % kPrefetched == 0 && j < std::min(i + kPrefetched, queue.size());
         j++)
      prefetch_cold_values(call.core, c.db, *queue[j].command, queue[j].request.args());
    Transaction::Queued& queued = queue[i];
    queued_db = database_after(call.ks(), queued_db, *queued.command, queued.request.args());
    if (reject_in_other_database(call, queued, queued_db)) continue;
    // If an earlier command has deleted the client's user, the remaining commands must not run with the
    // default user's rights.
    if (c.flags.close_after_reply && !c.flags.authenticated && call.core.settings.auth_required) {
      call.reply().error("NOAUTH Authentication required.");
      continue;
    }
    if (c.user != nullptr && c.user->restricted && reject_if_acl_denies(call, queued)) continue;
    const MemoryVerdict memory =
        lacks_memory && queued.command->may_write()
            ? exceeds(MemoryLimit::kMaxmemory, c.db)
            : check_ceilings(call.core, call.execution, Nesting::kTransaction, *queued.command, c.db);
    if (!memory) {
      lacks_memory = true;
      queued.command->rejected++;
      call.reply().error(refuse_oom(call.core, *queued.command, memory.error()));
      continue;
    }
    const uint64_t failures = queued.command->failed;
    call.core.executor->run_nested(c, {queued.request.view(), queued.command, queued.hash, queued.slot});
    if (queued.command->failed != failures && call.core.settings.maxmemory != 0 &&
        !call.execution.out_of_memory && !call.is_replay()) [[unlikely]]
      lacks_memory |= queued.command->may_write() && call.reply().last_error() == Slice("OOM");
    queued.request.clear();
  }
}

void watch_command(Call& call) {
  if (call.client.transaction != nullptr) return call.reply().error("ERR WATCH inside MULTI is not allowed");
  call.client.flags.used_transactions = true;
  // Once a watched key has changed, EXEC will fail, so there is no need to watch more.
  if (call.client.watching == nullptr || !call.client.watching->changed) {
    for_each_key(call, 1, call.argc(), 1, [&](int arg, const KeyRef& /*key*/) {
      call.core.watched.watch(&call.client, call.client.db, call.arg(arg));
      return true;
    });
  }
  call.reply().ok();
}

void unwatch_command(Call& call) {
  call.core.watched.unwatch(&call.client);
  call.reply().ok();
}

}  // namespace

void register_transaction_commands(HandlerMap& map) {
  map["multi"] = multi_command;
  map["exec"] = exec_command;
  map["discard"] = discard_command;
  map["watch"] = watch_command;
  map["unwatch"] = unwatch_command;
}

}  // namespace kvasir
