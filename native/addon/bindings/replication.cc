// Implements src/native/replication.ts.
#include <fcntl.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <limits>

#include "base/system/file_size.h"
#include "generated.h"

namespace kvasir::js {

namespace {

ReplicaInfo describe_replica(const Replication& replication, const Client& c) {
  const ReplicaLink none;
  const ReplicaLink& link = c.replica == nullptr ? none : *c.replica;
  return {.id = c.id,
          .stage = link.stage,
          .port = link.listening_port,
          .address = link.address.empty() ? c.peer_ip() : link.address,
          .node_id = link.node_id,
          .version = link.version,
          .rdb_client_id = link.rdb_client_id,
          .ack_offset = std::max<int64_t>(link.ack_offset, 0),
          .received_offset = link.received_offset,
          .missed_writes = link.ack_offset >= 0 && replication.missed_by(link) != 0,
          .acknowledged = link.ack_offset >= 0,
          .durable = link.acks_every_write,
          .copy_id = link.copy_id,
          .ack_age = seconds_since(link.ack_s),
          .silent_for = seconds_since(std::max(link.ack_s, link.input_s)),
          .stuck_for = c.wants_write() ? seconds_since(c.last_interaction_s) : 0,
          .behind = link.behind(),
          .initial_offset = link.initial_offset,
          .eof = link.capa_eof,
          .psync2 = link.capa_psync2,
          .dual_channel = link.capa_dual_channel,
          .skip_checksum = link.skip_checksum,
          .rdb_only = link.rdb_only,
          .rdb_channel = link.rdb_channel,
          .observer = link.observer,
          .opts_out = link.opts_out,
          .without_data = link.without_data,
          .without_functions = link.without_functions,
          .old_protocol = link.old_protocol,
          .pending_output = !c.out.empty()};
}

}  // namespace

ReplicationLogState ReplicationBinding::state() {
  const Replication& r = core.replication;
  // A replica forwards its primary's commands unchanged, so the database selected in the replica's log is the
  // one that the primary last selected.
  const int db = r.primary != nullptr ? r.missing_db.value_or(r.primary->db) : engine.stream.database();
  return {.recording = r.recording(),
          .offset = r.offset(),
          .first_offset = r.recording() ? r.first_offset() : 0,
          .length = r.length(),
          .held = engine.stream.held_bytes(),
          .stream_db = db,
          .failed_commands = r.failed_commands,
          .diverged = r.diverged_at.has_value()};
}

Number ReplicationBinding::offset() { return core.replication.offset(); }

bool ReplicationBinding::diverged() { return core.replication.diverged_at.has_value(); }

std::vector<ReplicaInfo> ReplicationBinding::replicas() {
  std::vector<ReplicaInfo> list;
  for (const Client* c : core.replication.replicas()) list.push_back(describe_replica(core.replication, *c));
  return list;
}

std::optional<ReplicaInfo> ReplicationBinding::describe(uint64_t client) {
  Connection* c = reactor.connections().find(client);
  if (c == nullptr) return std::nullopt;
  return describe_replica(core.replication, *c);
}

std::string ReplicationBinding::tail(int64_t bytes) {
  std::string text;
  if (!core.replication.recording()) return text;
  const int64_t length = std::min(bytes, core.replication.length());
  const auto reader = core.replication.reader_from(core.replication.offset() - length);
  for (iovec part{}; reader->pending() > 0 && reader->peek(&part, 1) == 1; reader->consume(part.iov_len))
    text.append(static_cast<const char*>(part.iov_base), part.iov_len);
  return text;
}

void ReplicationBinding::record_from(int64_t offset) {
  // A primary without a backlog has not recorded the offsets of its clients' latest writes.
  if (!core.is_replica()) core.replication.replaced_at = 0;
  const bool jumps = offset != core.replication.offset();
  core.replication.record_from(offset);
  if (core.is_replica() && jumps) engine.committer.data_replaced();
}

void ReplicationBinding::stop_recording() {
  // A replica drops its backlog only for a full sync.
  if (core.is_replica()) {
    core.replication.replaced_at = engine.stream.offset();
    core.replication.discarded = true;
    engine.committer.data_replaced();
  }
  core.replication.stop_recording();
}

void ReplicationBinding::set_offset(int64_t offset) {
  core.replication.set_offset(offset);
  core.commits.restart(core.replication.offset());
  engine.held.changed_keys.reset();
}

void ReplicationBinding::clear_failures() {
  core.replication.failed_commands = 0;
  core.replication.diverged_at.reset();
}

void ReplicationBinding::note_needs(int64_t features) {
  core.replication.note_needs(static_cast<ReplicaFeatures>(features));
}

void ReplicationBinding::identify_primary(bool knows_version, bool full_sync) {
  const bool redis = !knows_version || (full_sync && core.dialects.of_file == ModuleDialect::kRedis);
  core.dialects.of_primary = redis ? ModuleDialect::kRedis : ModuleDialect::kValkey;
  core.dialects.primary_has_fixes = !redis && core.dialects.file_has_fixes;
}

void ReplicationBinding::shift(int64_t bytes) {
  core.replication.shift(bytes);
  core.commits.restart(core.replication.offset());
  engine.held.changed_keys.reset();
}

void ReplicationBinding::attach(uint64_t client, bool old_protocol) {
  Connection* c = reactor.connections().find(client);
  if (c == nullptr) return;
  if (c->replica == nullptr) c->replica = std::make_unique<ReplicaLink>();
  c->flags.replica = true;
  c->reply.muted = false;
  c->replica->old_protocol = old_protocol;
  c->replica->stage = ReplicaStage::kWaitSave;
  c->replica->ack_s = core.mono_s;
  // WAIT must not count the replica before its first ACK, not even for offset 0: it may still be loading.
  c->replica->ack_offset = -1;
  if (core.settings.repl_disable_tcp_nodelay) set_nodelay(c->socket.fd(), false);
  core.replication.add(c);
}

void ReplicationBinding::set_stage(uint64_t client, const ReplicaStage& stage, bool held) {
  Connection* c = reactor.connections().find(client);
  if (c == nullptr || c->replica == nullptr) return;
  ReplicaLink& link = *c->replica;
  link.stage = stage;
  link.held = held;
  link.took_snapshot |= stage == ReplicaStage::kSaving || stage == ReplicaStage::kBgTransfer;
  if (link.stage == ReplicaStage::kOnline) link.ack_s = core.mono_s;
  if (link.streams()) reactor.writer().queue_flush(*c);
}

Number ReplicationBinding::feed_from(uint64_t client, int64_t offset) {
  Connection* c = reactor.connections().find(client);
  if (c == nullptr) return -1;
  if (c->replica == nullptr) c->replica = std::make_unique<ReplicaLink>();
  auto reader = core.replication.reader_from(offset);
  // In a dual-channel sync the backlog may no longer reach back to `offset`, but the reader of the replica's
  // RDB connection has kept the log from that offset on.
  const Connection* other = reactor.connections().find(c->replica->rdb_client_id);
  const auto place = core.replication.places.find(c->replica->rdb_client_id);
  const ReplicationLog::Reader* kept = nullptr;
  if (other != nullptr && other->replica->initial_offset == offset) kept = other->replica->reader.get();
  if (place != core.replication.places.end() && place->second.offset == offset)
    kept = place->second.reader.get();
  if (reader == nullptr && kept != nullptr) {
    reader = std::make_unique<ReplicationLog::Reader>(*kept, kept->offset());
  }
  if (reader == nullptr) return -1;
  c->replica->reader = std::move(reader);
  c->replica->initial_offset = offset;
  return c->replica->behind();
}

void ReplicationBinding::feed_like(uint64_t client, uint64_t other_client) {
  Connection* c = reactor.connections().find(client);
  const Connection* other = reactor.connections().find(other_client);
  if (c == nullptr || other == nullptr) return;
  c->replica->initial_offset = other->replica->initial_offset;
  if (const ReplicationLog::Reader* reader = other->replica->reader.get())
    c->replica->reader = std::make_unique<ReplicationLog::Reader>(*reader, reader->offset());
}

Number ReplicationBinding::retained_bytes(uint64_t client) {
  const auto it = core.replication.places.find(client);
  if (it == core.replication.places.end()) return -1;
  return it->second.reader->pending();
}

void ReplicationBinding::release(uint64_t client) {
  Connection* c = reactor.connections().find(client);
  if (c != nullptr && c->replica != nullptr && (c->replica->rdb_channel || c->replica->rdb_only))
    c->replica->reader.reset();
  core.replication.places.erase(client);
}

void ReplicationBinding::send(uint64_t client, const std::string& bytes) {
  Connection* c = reactor.connections().find(client);
  if (c == nullptr) return;
  c->out.add_copy(bytes);
  reactor.writer().queue_flush(*c);
}

std::optional<std::string> ReplicationBinding::send_file(uint64_t client, const std::string& path) {
  Connection* c = reactor.connections().find(client);
  if (c == nullptr || c->replica == nullptr) return std::nullopt;
  ReplicaLink& link = *c->replica;
  link.file = ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
  const std::optional<uint64_t> size = link.file < 0 ? std::nullopt : regular_file_size(link.file);
  if (!size) return strerror(errno);
  link.file_at = 0;
  link.file_size = *size;
  link.stage = ReplicaStage::kSending;
  c->out.add_copy("$" + std::to_string(link.file_size) + "\r\n");
  reactor.writer().queue_flush(*c);
  return std::nullopt;
}

void ReplicationBinding::close(uint64_t client) {
  if (Connection* c = reactor.connections().find(client)) reactor.connections().close(*c);
}

void ReplicationBinding::close_after_reply(uint64_t client) {
  Connection* c = reactor.connections().find(client);
  if (c == nullptr) return;
  c->flags.close_after_reply = true;
  reactor.writer().queue_flush(*c);
}

void ReplicationBinding::close_dataset_pipe() { reactor.replica_feed().close_dataset_pipe(); }

void ReplicationBinding::ping() { engine.propagator.ping_replicas(); }

void ReplicationBinding::force_select() { engine.stream.forget_db(); }

void ReplicationBinding::set_role(bool replica, const std::string& primary_address) {
  core.local_edits.undo();
  core.primary_address = primary_address;
  engine.propagator.set_role(replica);
}

void ReplicationBinding::pause(const PauseReason& reason) {
  core.pauses.pause(reason, std::numeric_limits<int64_t>::max(),
                    reason == PauseReason::kClient ? PauseScope::kAll : PauseScope::kWrites);
  core.update_pauses();
}

void ReplicationBinding::unpause(const PauseReason& reason) {
  core.pauses.end(reason);
  core.update_pauses();
  reactor.poller().wake();
}

void ReplicationBinding::reject_blocked_clients() { engine.waits.reject_for_demotion(); }

void ReplicationBinding::append(const std::vector<std::string>& argv) {
  engine.propagator.send_to_replicas(std::vector<Slice>(argv.begin(), argv.end()));
  reactor.poller().wake();
}

void ReplicationBinding::request_acks() {
  core.replication.wants_acks = true;
  reactor.poller().wake();
}

}  // namespace kvasir::js
