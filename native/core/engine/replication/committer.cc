#include "engine/replication/committer.h"

#include <algorithm>
#include <utility>

#include "base/math/numbers.h"
#include "engine/cluster/group.h"
#include "engine/replication/held_replies.h"
#include "engine/replication/primary_stream.h"
#include "engine/replication/propagator.h"
#include "persist/aof/aof_writer.h"
#include "state/core.h"
#include "state/events.h"

namespace kvasir {

namespace {

// A node without slots and without a log shows nothing that a failover could take back.
bool is_new_node(const Core& core) {
  const ClusterMap::State& map = core.cluster.state();
  return core.keyspace.clustered() && core.replication.offset() == 0 &&
         std::ranges::find(map.owners, map.myself) == map.owners.end();
}

}  // namespace

Committer::Committer(Core* core, const Parts& parts) : core_(*core), parts_(parts) {}

void Committer::set_enabled(bool enabled) {
  if (enabled == core_.commits.enabled) return;
  // Replies cannot wait for the journal and for a commit at once.
  if (enabled) parts_.journal.stop();
  core_.commits.enabled = enabled;
  core_.commits.primary_announces = false;
  core_.commits.announcement_requested = !enabled;
  core_.replication.ack_due = core_.is_replica();
  core_.commits.restart(core_.replication.offset());
  parts_.held.changed_keys.reset();
  suspend();
  parts_.aof.note_offset();
  parts_.held.release();
}

void Committer::suspend() {
  suspended_ = true;
  required_.clear();
  const int64_t log_end = core_.replication.offset();
  // restart() sets the commit offset to log_end - 1. Call it only to lower the offset, because a higher
  // offset would release replies that still wait for a commit.
  if (core_.commits.committed() >= log_end) core_.commits.restart(log_end);
  core_.commits.mark_written(log_end);
  core_.commits.awaited = logged_ = polled_ = -1;
  alarm_at_us_ = 0;
  parts_.held.changed_keys.mark_all();
}

void Committer::require(std::vector<uint64_t> replicas, int64_t copies) {
  suspended_ = false;
  required_ = std::move(replicas);
  core_.in_sync_replicas = copies;
  if (requires_too_few())
    parts_.held.abandon_writers("fewer replicas than min-replicas-to-write are in sync");
}

bool Committer::requires_too_few() const {
  return static_cast<int64_t>(required_.size()) < core_.settings.min_replicas_to_write;
}

void Committer::data_replaced() {
  parts_.held.abandon_all("a full sync replaces the data");
  if (!has_topology(core_)) core_.commits.primary_announces = false;
  core_.commits.restart(core_.replication.offset());
  parts_.held.changed_keys.reset();
  suspend();
}

void Committer::role_changing(bool to_replica) {
  if (!core_.commits.enabled || to_replica == core_.is_replica()) return;
  if (!to_replica) return suspend();
  parts_.held.abandon_all("this server has become a replica");
  suspended_ = true;
  required_.clear();
  core_.commits.primary_announces = has_topology(core_);
}

int64_t Committer::acknowledgeable() const {
  const int64_t offset = core_.replication.offset();
  return core_.commits.enabled && parts_.aof.waiting() > 0 ? std::min(offset, logged_) : offset;
}

void Committer::run() {
  if (parts_.aof.waiting() == 0) logged_ = core_.replication.offset();
  if (!core_.is_replica() && !suspended_) commit_acknowledged();
  time_oldest_write();
  parts_.held.changed_keys.stamp();
  parts_.held.release();
  if (core_.is_replica()) {
    request_announcement();
    if (core_.replication.ack_due) parts_.primary_stream.acknowledge();
  } else if (core_.commits.announcement_requested) {
    announce_commit();
  }
}

void Committer::commit_acknowledged() {
  if (requires_too_few()) {
    if (core_.commits.committed() < 0 && is_new_node(core_)) core_.commits.commit(0);
    return;
  }
  const std::vector<Client*>& replicas = core_.replication.replicas();
  const int64_t last_write = core_.commits.last_write(core_.replication.offset());
  int64_t offset = logged_;
  bool must_poll = false;
  for (const uint64_t id : required_) {
    const auto found = std::ranges::find(replicas, id, &Client::id);
    if (found == replicas.end()) return;
    const ReplicaLink& link = *(*found)->replica;
    offset = std::min(offset, link.ack_offset);
    must_poll |= !link.acks_every_write && link.ack_offset < last_write;
  }
  core_.commits.commit(offset);
  if (must_poll && std::exchange(polled_, last_write) != last_write) parts_.propagator.request_acks();
}

void Committer::time_oldest_write() {
  const int64_t committed = core_.commits.committed();
  const int64_t last_write = core_.commits.last_write(core_.replication.offset());
  const uint64_t now_us = core_.mono_us;
  if (committed >= last_write || alarm_ms == 0 || suspended_ || core_.is_replica() || core_.busy != nullptr) {
    alarm_at_us_ = 0;
  } else if (alarm_at_us_ == 0 || committed >= timed_write_) {
    timed_write_ = last_write;
    timed_since_us_ = now_us;
    alarm_at_us_ = now_us + alarm_ms * 1000;
  } else if (now_us >= alarm_at_us_) {
    // The interval grows, so that a long wait costs little.
    alarm_at_us_ = now_us + std::max(alarm_ms * 1000, (now_us - timed_since_us_) / 16);
    core_.hooks->emit(ReplicaCopyEvent{});
  }
}

// Sends the announcement as the argument of REPLCONF GETACK. Valkey and Redis replicas ignore that argument.
void Committer::announce(Slice value) {
  const Slice argv[] = {{"REPLCONF", 8}, {"GETACK", 6}, value};
  parts_.propagator.send_to_replicas(argv);
}

void Committer::announce_commit() {
  CommitOffsets& commits = core_.commits;
  // An announcement advances the replication offset, so none is sent while a failover or a shutdown waits for
  // the replicas to reach a fixed offset.
  const bool frozen =
      parts_.propagator.failing_over() || core_.pauses.scope_of(PauseReason::kShutdown) != PauseScope::kNone;
  if (frozen || suspended_) return;
  int64_t awaited = -1;
  bool is_news = false;
  for (const Client* c : core_.replication.replicas()) {
    ReplicaLink& link = *c->replica;
    if (link.awaited_offset < 0) continue;
    is_news |= commits.committed() > link.announced_offset;
    link.announced_offset = commits.committed();
    if (link.awaited_offset <= commits.committed()) link.awaited_offset = -1;
    awaited = std::max(awaited, link.awaited_offset);
  }
  commits.announcement_requested = awaited >= 0;
  if (!is_news) return;
  char text[24];
  announce({text, format_i64(text, commits.committed())});
}

void Committer::announce_off() {
  core_.commits.announcement_requested = false;
  if (!core_.is_replica() && !parts_.propagator.failing_over()) announce({"off", 3});
}

bool Committer::has_unrequested_wait() const {
  CommitOffsets& commits = core_.commits;
  if (!core_.is_replica() || !commits.enabled) return false;
  if (!commits.announcement_requested && parts_.held.clients() == 0) return false;
  return commits.last_write(core_.replication.offset()) > std::max(commits.committed(), commits.awaited);
}

void Committer::request_announcement() {
  if (has_unrequested_wait()) {
    core_.commits.awaited = core_.commits.last_write(core_.replication.offset());
    core_.replication.ack_due = true;
  }
  core_.commits.announcement_requested = false;
}

void Committer::cron() {
  parts_.held.abandon_older_than(max_hold_ms * 1000);
  if (core_.is_replica()) return;
  // Announces the commit offset even to replicas that have not asked, so that they can keep serving reads if
  // this primary fails while idle.
  const int64_t last_write = core_.commits.last_write(core_.replication.offset());
  for (const Client* c : core_.replication.replicas()) {
    ReplicaLink& link = *c->replica;
    if (!link.acks_every_write || link.announced_offset >= last_write) continue;
    link.awaited_offset = last_write;
    core_.commits.announcement_requested = true;
  }
}

}  // namespace kvasir
