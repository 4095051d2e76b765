// REPLCONF, WAIT and WAITAOF.
#include <netdb.h>

#include "base/math/numbers.h"
#include "commands/block_timeout.h"
#include "commands/handlers.h"
#include "commands/integer_args.h"
#include "commands/replica_needs.h"
#include "state/core.h"
#include "state/events.h"

namespace kvasir {

namespace {

// Parses "9.1.2" as 0x090102. Returns false if the text is not a version.
bool parse_version(Slice text, uint32_t* version) {
  uint32_t v = 0, part = 0;
  int dots = 0;
  for (const char c : text.view()) {
    if (c >= '0' && c <= '9') {
      part = part * 10 + static_cast<uint32_t>(c - '0');
      if (part > 255) return false;
    } else if (c == '.' && dots < 2) {
      dots++;
      v = (v << 8) | part;
      part = 0;
    } else {
      return false;
    }
  }
  *version = (v << 8) | part;
  return dots == 2;
}

// Unknown capabilities are ignored.
void note_capability(const Call& call, ReplicaLink& link, Slice name) {
  const Settings& s = call.core.settings;
  if (equals_nocase(name, "eof")) {
    link.capa_eof = true;
  } else if (equals_nocase(name, "psync2")) {
    link.capa_psync2 = true;
  } else if (equals_nocase(name, "dialects")) {
    link.capa_dialects = true;
  } else if (equals_nocase(name, "rdb-channel-repl")) {
    link.capa_rdb_channel = true;
  } else if (equals_nocase(name, "skip-rdb-checksum")) {
    link.skip_checksum = call.client.over_tls();
  } else if (equals_nocase(name, "dual-channel") && s.dual_channel) {
    link.capa_dual_channel = s.diskless_sync;
    if (!s.diskless_sync) {
      call.core.log(LogLevel::kNotice, "Dual channel capability ignored: repl-diskless-sync disabled");
    }
  }
}

// rdb-filter-only: a space-separated list of what to include in the RDB. Everything else is left out.
bool note_filter(const Call& call, ReplicaLink& link, Slice words) {
  link.without_data = link.without_functions = true;
  const std::string text = words.str();
  for (size_t at = 0; at < text.size();) {
    const size_t end = std::min(text.find(' ', at), text.size());
    const std::string word = text.substr(at, end - at);
    at = end + 1;
    if (word.empty()) continue;
    if (!equals_nocase(word, "functions")) {
      call.reply().errorf("ERR Unsupported rdb-filter-only option: %s", word.c_str());
      return false;
    }
    link.without_functions = false;
  }
  return true;
}

// The fields that a replica with durable-replication adds to its ACK: COPY id [AWAIT offset]. Returns whether
// the ID has changed.
bool note_durable_fields(const Call& call, int at) {
  ReplicaLink& link = *call.client.replica;
  const auto field = [&](Slice name, int64_t* value) {
    if (at + 1 >= call.argc() || !equals_nocase(call.arg(at), name)) return false;
    at += 2;
    return parse_i64(call.arg(at - 1), value);
  };
  int64_t copy_id = 0, awaited = 0;
  const bool durable = field("copy", &copy_id);
  if (durable && field("await", &awaited) && awaited > link.announced_offset) {
    link.awaited_offset = awaited;
    call.core.commits.announcement_requested = true;
  }
  if (durable == link.acks_every_write && static_cast<uint64_t>(copy_id) == link.copy_id) return false;
  link.acks_every_write = durable;
  link.copy_id = static_cast<uint64_t>(copy_id);
  return true;
}

// The argument of REPLCONF GETACK is `*`, the primary's commit offset, or `off`.
void note_getack(Core& core, Slice argument) {
  core.replication.ack_due = true;
  if (int64_t offset = 0; parse_i64(argument, &offset)) {
    core.commits.primary_announces = true;
    core.commits.commit(std::min(offset, core.replication.offset()));
  } else if (equals_nocase(argument, "off")) {
    core.commits.primary_announces = false;
    core.commits.awaited = -1;
  }
}

void warn_of_missed_writes(Core& core, const Client& replica, ReplicaFeatures missed) {
  std::string names;
  for (size_t i = 0; i < kReplicaFeatureCount; i++) {
    if ((missed >> i & 1) != 0) names.append(names.empty() ? "" : " ").append(kReplicaFeatureNames[i]);
  }
  core.log(
      LogLevel::kWarning,
      "Replica %s was sent a write that needs '%s'. Its acknowledgements do not count until its next full "
      "sync.%s",
      replica.peer_address().c_str(), names.c_str(),
      (missed & ~kDeclarableFeatures) == 0 ? " If it has that feature, declare it in replica-features." : "");
}

// REPLCONF ACK offset [FACK offset] ... [PRIORITY 0] has no reply. During a full sync the control plane is
// notified, because the ACK can move the replica to its next stage.
void note_ack(const Call& call, int at) {
  Client& c = call.client;
  int64_t offset = 0, synced = -1;
  if (!c.flags.replica || !parse_i64(call.arg(at + 1), &offset)) return;
  const bool has_fack = call.argc() > at + 3 && equals_nocase(call.arg(at + 2), "fack");
  if (has_fack && !parse_i64(call.arg(at + 3), &synced)) return;
  const ReplicaFeatures missed_before = c.replica->missed;
  const bool is_first = c.replica->ack_offset < 0;
  if (is_first) c.replica->data_needs = needs_of_data(call.ks());
  // The durable fields tell what the replica runs, and their event reads the new offset.
  const bool copy_changed = note_durable_fields(call, at + (has_fack ? 4 : 2));
  call.core.replication.acknowledged(c, offset, synced, call.core.mono_s);
  if ((c.replica->missed & ~missed_before) != 0) warn_of_missed_writes(call.core, c, c.replica->missed);
  if (c.replica->held || c.replica->stage == ReplicaStage::kBgTransfer) {
    call.core.hooks->emit(ReplicaSyncAckEvent{c.id});
  }
  if (copy_changed || is_first) call.core.hooks->emit(ReplicaCopyEvent{});
  if (call.core.replication.reports_acks) call.core.hooks->emit(ReplicaAckEvent{});
}

// Handles one option. Returns false to stop: an error was replied, or the option (ACK, GETACK) gets no reply.
bool note_option(const Call& call, ReplicaLink& link, int at) {
  const Slice name = call.arg(at);
  const Slice value = call.arg(at + 1);
  int64_t n = 0;
  if (equals_nocase(name, "listening-port")) {
    if (!parse_i64(value, &n)) {
      call.not_an_integer();
      return false;
    }
    link.listening_port = static_cast<int>(n);
  } else if (equals_nocase(name, "ip-address")) {
    if (value.size >= NI_MAXHOST) {
      call.reply().errorf("ERR REPLCONF ip-address provided by replica instance is too long: %zu bytes",
                          value.size);
      return false;
    }
    link.address = value.str();
  } else if (equals_nocase(name, "capa")) {
    note_capability(call, link, value);
  } else if (equals_nocase(name, "ack")) {
    link.opts_out = equals_nocase(call.arg(call.argc() - 2), "priority");
    note_ack(call, at);
    return false;
  } else if (equals_nocase(name, "getack")) {
    if (call.client.flags.primary) note_getack(call.core, value);
    return false;
  } else if (equals_nocase(name, "rdb-only")) {
    if (!parse_in_range(call, at + 1, 0, 1, &n)) return false;
    link.rdb_only = n == 1;
  } else if (equals_nocase(name, "rdb-channel")) {
    if (!parse_in_range(call, at + 1, 0, 1, &n)) return false;
    link.rdb_channel = n == 1;
  } else if (equals_nocase(name, "observer")) {
    if (!parse_in_range(call, at + 1, 0, 1, &n)) return false;
    link.observer = n == 1;
  } else if (equals_nocase(name, "rdb-filter-only")) {
    return note_filter(call, link, value);
  } else if (equals_nocase(name, "version")) {
    if (!parse_version(value, &link.version)) {
      call.reply().errorf("ERR Unrecognized version format: %s", value.str().c_str());
      return false;
    }
  } else if (equals_nocase(name, "set-rdb-client-id")) {
    if (!parse_i64(value, &n)) {
      call.not_an_integer();
      return false;
    }
    const auto id = static_cast<uint64_t>(n);
    const auto it = call.core.clients.find(id);
    const bool there =
        it != call.core.clients.end() && it->second->replica != nullptr && it->second->replica->rdb_channel;
    if (!there && !call.core.replication.places.contains(id)) {
      call.reply().errorf("ERR Unrecognized RDB client id %" PRId64, n);
      return false;
    }
    link.rdb_client_id = id;
  } else if (equals_nocase(name, "set-cluster-node-id")) {
    // A node of a group has a map too.
    if (!call.ks().clustered() && call.core.cluster.state().myself == ClusterMap::kNobody) {
      call.reply().error("ERR This instance has cluster support disabled");
      return false;
    }
    constexpr size_t kIdSize = 40;
    if (value.size != kIdSize) {
      call.reply().errorf("ERR Unknown node %s", value.str().c_str());
      return false;
    }
    link.node_id = value.str();
  } else {
    call.reply().errorf("ERR Unrecognized REPLCONF option: %s", name.str().c_str());
    return false;
  }
  return true;
}

void replconf_command(Call& call) {
  if (call.argc() % 2 == 0) return call.syntax_error();
  Client& c = call.client;
  if (c.replica == nullptr) c.replica = std::make_unique<ReplicaLink>();
  for (int i = 1; i < call.argc(); i += 2) {
    if (!note_option(call, *c.replica, i)) return;
  }
  call.reply().ok();
}

void wait_for_replicas(const Call& call, std::unique_ptr<WaitsForReplicas> what) {
  call.client.blocked = Blocked::kReplicas;
  call.core.replication.wait(&call.client, std::move(what));
}

// Replies and returns true if the client's last write cannot be confirmed any more. A script or transaction
// gets counts of zero, because an error would end a script halfway.
bool refuse_replaced_write(const Call& call, bool aof) {
  if (!call.core.replication.precedes_full_sync(call.client.write_offset)) return false;
  if (call.may_block()) {
    call.reply().error("ERR This connection's last write may be lost: a full sync has replaced the data.");
    return true;
  }
  if (aof) {
    call.reply().array(2);
    call.reply().integer(0);
  }
  call.reply().integer(0);
  return true;
}

// WAIT numreplicas timeout
void wait_command(Call& call) {
  if (call.core.is_replica()) {
    call.reply().error(
        "ERR WAIT cannot be used with replica instances. Please also note that if a replica is configured to "
        "be writable (which is not the default) writes to replicas are just local and are not propagated.");
    return;
  }
  auto what = std::make_unique<WaitsForReplicas>();
  if (!parse_in_range(call, 1, 0, INT32_MAX, &what->replicas)) return;
  if (!parse_block_ms(call, 2, &what->deadline_ms)) return;
  if (refuse_replaced_write(call, what->aof)) return;
  what->offset = call.client.write_offset;
  const int64_t reached = call.core.replication.count_reached(what->offset, false);
  if (reached >= what->replicas || !call.may_block()) return call.reply().integer(reached);
  wait_for_replicas(call, std::move(what));
}

// WAITAOF numlocal numreplicas timeout
void waitaof_command(Call& call) {
  auto what = std::make_unique<WaitsForReplicas>();
  what->aof = true;
  int64_t local = 0;
  if (!parse_in_range(call, 1, 0, 1, &local) || !parse_in_range(call, 2, 0, INT32_MAX, &what->replicas) ||
      !parse_block_ms(call, 3, &what->deadline_ms)) {
    return;
  }
  what->local = local != 0;
  if (call.core.is_replica()) {
    call.reply().error(
        "ERR WAITAOF cannot be used with replica instances. Please also note that writes to replicas are "
        "just "
        "local and are not propagated.");
    return;
  }
  if (what->local && !call.core.settings.aof_enabled) {
    call.reply().error("ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.");
    return;
  }
  if (refuse_replaced_write(call, what->aof)) return;
  what->offset = call.client.write_offset;
  const int64_t reached = call.core.replication.count_reached(what->offset, true);
  what->aof_inserts = call.core.executor->aof_inserts();
  const bool synced = call.core.executor->is_durable(*what);
  if ((reached >= what->replicas && (synced || !what->local)) || !call.may_block()) {
    call.reply().array(2);
    call.reply().integer(synced ? 1 : 0);
    call.reply().integer(reached);
    return;
  }
  wait_for_replicas(call, std::move(what));
}

}  // namespace

void register_replication_commands(HandlerMap& map) {
  map["replconf"] = replconf_command;
  map["wait"] = wait_command;
  map["waitaof"] = waitaof_command;
}

}  // namespace kvasir
