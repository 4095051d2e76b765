#include "engine/waits.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <set>
#include <utility>

#include "base/check.h"
#include "engine/cluster/group.h"
#include "engine/replication/propagator.h"
#include "engine/stats/command_stats.h"
#include "state/core.h"

namespace kvasir {

namespace {

constexpr const char* kUnblockedError = "UNBLOCKED client unblocked via CLIENT UNBLOCK";

void rerun_blocked_command(Client& c, const ResumedWait& wait) {
  c.resumed = &wait;
  c.blocked = Blocked::kNo;
  c.rerun();
  c.resumed = nullptr;
}

// The consumer group whose new entries are all that the blocked client waits for.
std::optional<std::string> awaited_group(const Client& c) {
  const SavedRequest* const request = c.blocked_in();
  if (!c.waits->unblock_on_gone || request == nullptr) return std::nullopt;
  const std::span<const Slice> argv = request->args();
  const auto is_further_option = [](Slice arg) {
    return equals_nocase(arg, "claim") || equals_nocase(arg, "group");
  };
  if (!equals_nocase(argv[1], "group") || std::any_of(argv.begin() + 4, argv.end(), is_further_option))
    return std::nullopt;
  return argv[2].str();
}

}  // namespace

Waits::Waits(Core* core, const Parts& parts) : core_(*core), parts_(parts) {}

void Waits::serve_ready() {
  // A command that runs again may make more keys ready. They come after those that were ready before.
  if (serving_ || core_.busy != nullptr || core_.is_loading() || core_.execution != nullptr) return;
  serving_ = true;
  while (core_.waiting.any_ready()) {
    for (const DbKey& key : core_.waiting.take_ready()) serve(key);
  }
  serving_ = false;
}

void Waits::serve(const DbKey& key) {
  // A client that blocks again returns to its place, and is not run a second time.
  uint64_t order = 0;
  // Once a consumer has found nothing, the others of its group would not either.
  std::set<std::string> drained_groups;
  while (Client* const c = core_.waiting.next_in_queue(key, order)) {
    order = c->waits->order;
    const std::optional<std::string> group = awaited_group(*c);
    if (group && drained_groups.contains(*group)) continue;
    const Entry* e = core_.keyspace.db(key.db).find(core_.keyspace.ref(key.db, key.name));
    const bool exists = e != nullptr && !core_.keyspace.expired(*e);
    if (!exists && core_.waiting.keys_on_gone() == 0) return;
    if (!(exists && e->type() == c->waits->type) && !c->waits->unblock_on_gone) continue;
    const std::unique_ptr<BlockedOnKeys> what = core_.waiting.unblock(c);
    rerun_blocked_command(*c, {what->deadline_ms, what->order, what->run_ns});
    if (group && c->blocked == Blocked::kKeys) drained_groups.insert(*group);
  }
}

void Waits::end_overdue() {
  core_.waiting.mark_due_retries(core_.elapsed_ms());
  if (core_.waiting.any_ready()) serve_ready();
  while (Client* c = core_.waiting.overdue(core_.elapsed_ms())) end(*c, WaitEnd::kTimeout);
  if (!core_.replication.waiting().empty()) serve_waiting_for_replicas();
}

bool Waits::end(Client& c, WaitEnd how) {
  if (c.blocked == Blocked::kReplicas) {
    end_replica_wait(c, how == WaitEnd::kTimeout ? nullptr : kUnblockedError);
    return true;
  }
  if (c.blocked != Blocked::kKeys) return false;
  const SavedRequest* request = c.blocked_in();
  if (core_.slot_stats.on() && !c.waits->places.empty()) {
    const int slot = core_.keyspace.slot_of(c.db, c.waits->places.front().key->name);
    core_.slot_stats.add(
        slot, {.cpu_us = c.waits->run_ns / 1000, .bytes_in = request == nullptr ? 0 : request->wire_bytes()});
  }
  const std::unique_ptr<BlockedOnKeys> what = core_.waiting.unblock(&c);
  c.blocked = Blocked::kNo;
  const uint64_t written = c.reply.written();
  c.reply.muted = c.flags.reply_off || c.flags.reply_skip;
  if (how == WaitEnd::kTimeout) {
    c.reply.null_array();
  } else {
    c.reply.error(kUnblockedError);
  }
  if (auto* cmd = const_cast<Command*>(c.last_command)) {
    if (how == WaitEnd::kError) cmd->rejected++;
    if (request != nullptr) {
      parts_.stats.log_command(c, *cmd, request->args(), 0,
                               {what->run_ns, request->wire_bytes(), c.reply.written() - written});
    }
  }
  parts_.stats.count_ended_wait(c, what->run_ns);
  c.unblocked();
  return true;
}

void Waits::reject(Client& c, const std::string& error) {
  CHECK(c.blocked == Blocked::kKeys || c.blocked == Blocked::kReplicas);
  if (c.blocked == Blocked::kKeys) {
    core_.waiting.unblock(&c);
    // The error alone shows no data. If it were held for a commit, a node that stops would never send it.
    if (c.out.bytes() == 0) c.flags.exposes_data = false;
  } else {
    core_.replication.stop_waiting(&c);
  }
  c.blocked = Blocked::kNo;
  c.reply.muted = c.flags.reply_off || c.flags.reply_skip;
  c.reply.error(error);
  parts_.stats.count_errors(c, nullptr);
  if (auto* cmd = const_cast<Command*>(c.last_command)) {
    cmd->calls++;
    cmd->rejected++;
  }
  c.unblocked();
}

void Waits::reject_for_demotion() {
  std::vector<Client*> blocked;
  for (const auto& [id, c] : core_.clients) {
    // A READONLY client may go on waiting for keys on a replica. A client in WAIT may not: a
    // resynchronization can drop the client's write, and WAIT would still succeed once the new primary's log
    // reaches that write's offset.
    const bool stays =
        c->flags.readonly && c->last_command != nullptr && (c->last_command->flags & kCmdWrite) == 0;
    // In a cluster, apply_cluster_state() redirects the clients that wait for keys.
    const bool keys = c->blocked == Blocked::kKeys && !core_.keyspace.clustered();
    if ((keys && !stays) || c->blocked == Blocked::kReplicas) blocked.push_back(c);
  }
  for (Client* c : blocked) {
    if (c->blocked == Blocked::kKeys && c->flags.capa_redirect) {
      reject(*c, "REDIRECT " + core_.primary_address);
    } else if (c->blocked == Blocked::kKeys && is_rest_link(core_, *c)) {
      reject(*c, kNotServing);
    } else if (dismiss_from_group(core_, *c)) {
      dismiss(*c);
    } else {
      c->flags.close_after_reply = true;
      reject(*c,
             "UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)");
    }
  }
}

bool Waits::reached(const WaitsForReplicas& what, int64_t* replicas, bool* synced) const {
  *replicas = core_.replication.count_reached(what.offset, what.aof);
  *synced = what.aof && parts_.propagator.is_durable(what);
  return *replicas >= what.replicas && (*synced || !what.local);
}

void Waits::serve_waiting_for_replicas() {
  const std::vector<Client*> waiting = core_.replication.waiting();
  for (Client* c : waiting) {
    const WaitsForReplicas& what = *c->waits_for_replicas;
    int64_t replicas = 0;
    bool synced = false;
    if (what.local && !core_.settings.aof_enabled) {
      end_replica_wait(*c, "ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.");
    } else if (reached(what, &replicas, &synced) ||
               (what.deadline_ms != kNoDeadline && what.deadline_ms <= core_.elapsed_ms())) {
      end_replica_wait(*c, nullptr);
    }
  }
}

void Waits::end_replica_wait(Client& c, const char* error) {
  const std::unique_ptr<WaitsForReplicas> what = core_.replication.stop_waiting(&c);
  c.blocked = Blocked::kNo;
  c.reply.muted = c.flags.reply_off || c.flags.reply_skip;
  int64_t replicas = 0;
  bool synced = false;
  reached(*what, &replicas, &synced);
  if (error != nullptr) {
    c.reply.error(error);
  } else if (what->aof) {
    c.reply.array(2);
    c.reply.integer(synced ? 1 : 0);
    c.reply.integer(replicas);
  } else {
    c.reply.integer(replicas);
  }
  parts_.stats.count_ended_wait(c, what->run_ns);
  c.unblocked();
}

void Waits::answer(uint64_t client_id, uint64_t task_id, std::string answer) {
  const auto it = core_.clients.find(client_id);
  if (it == core_.clients.end() || it->second->blocked != Blocked::kTask) return;
  Task& task = *it->second->task;
  if (task.id != task_id) return;
  task.answer = std::move(answer);
  answered_.push_back(client_id);
}

void Waits::run_answered() {
  for (const uint64_t id : std::exchange(answered_, {})) {
    const auto it = core_.clients.find(id);
    if (it == core_.clients.end() || it->second->blocked != Blocked::kTask) continue;
    Client& c = *it->second;
    rerun_blocked_command(c, {kNoDeadline, 0, c.task->run_ns});
    // Frees the task here, because a request that was dropped has not run its handler to take the answer.
    if (c.blocked != Blocked::kTask) c.task.reset();
  }
}

}  // namespace kvasir
