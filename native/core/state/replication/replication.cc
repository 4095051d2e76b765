#include "state/replication/replication.h"

#include <unistd.h>

#include <algorithm>
#include <bit>

#include "state/waiting/blocking.h"

namespace kvasir {

ReplicaLink::~ReplicaLink() {
  if (file >= 0) ::close(file);
}

ReplicaFeatures ReplicaLink::features() const {
  switch (kind()) {
    case ReplicaKind::kKvasir:
      return UINT16_MAX;
    case ReplicaKind::kRedis:
      return kFeatureRedis | (capa_rdb_channel ? kFeatureVectorSets | kFeatureFieldExpiry : 0);
    case ReplicaKind::kValkey:
      break;
  }
  ReplicaFeatures has = kFeatureValkey;
  if (version >= 0x090000) has |= kFeatureValkey9 | kFeatureFieldExpiry;
  if (version >= 0x090100) has |= kFeatureMsetex;
  if (version >= 0x090200) has |= kFeatureValkey92;
  return has;
}

void Replication::record_from(int64_t offset) {
  discarded = false;
  backlog_ = std::make_unique<ReplicationLog::Reader>(stream_);
  last_needed_ = {};
  snapshot_offsets_.clear();
  base_ = offset - static_cast<int64_t>(stream_->offset());
}

void Replication::stop_recording() {
  if (!recording()) return;
  stopped_offset_ = offset();
  places.clear();
  backlog_.reset();
}

void Replication::trim() {
  if (!recording() || backlog_->pending() <= backlog_size) return;
  const uint64_t from = backlog_->offset();
  uint64_t to = from + backlog_->pending() - backlog_size;
  for (const Client* c : replicas_) {
    if (c->replica->reader != nullptr) to = std::min(to, c->replica->reader->offset());
  }
  for (const auto& [id, place] : places) to = std::min(to, place.reader->offset());
  if (to > from) backlog_->consume(std::min(to - from, kMinTrimBytes + (to - from) / 8));
}

std::unique_ptr<ReplicationLog::Reader> Replication::reader_from(int64_t offset) const {
  if (!recording() || offset < first_offset() || offset > this->offset()) return nullptr;
  return std::make_unique<ReplicationLog::Reader>(*backlog_, static_cast<uint64_t>(offset - base_));
}

void Replication::add(Client* c) {
  replicas_.push_back(c);
  const ReplicaLink& link = *c->replica;
  if (!link.observer && !link.rdb_only && !link.old_protocol)
    served_[static_cast<size_t>(link.kind())] = true;
}

void Replication::remove(Client* c) {
  std::erase(replicas_, c);
  if (c->replica == nullptr || !c->replica->rdb_channel || c->replica->reader == nullptr) return;
  places[c->id] = {std::move(c->replica->reader), c->replica->initial_offset};
}

void Replication::acknowledged(Client& c, int64_t offset, int64_t aof_offset, int64_t now_s) {
  ReplicaLink& link = *c.replica;
  if (link.ack_offset < 0) link.snapshot_offset = snapshot_offset_of(c);
  link.missed = missed_by(link);
  link.received_offset = offset;
  link.ack_s = now_s;
  const int64_t most = link.missed == 0 ? INT64_MAX : link.snapshot_offset;
  link.ack_offset = std::max(link.ack_offset, std::min(offset, most));
  link.aof_offset = std::max(link.aof_offset, std::min(aof_offset, most));
}

int64_t Replication::snapshot_offset_of(const Client& c) {
  constexpr size_t kMaxAddresses = 1024;
  const ReplicaLink& link = *c.replica;
  if (link.kind() == ReplicaKind::kKvasir || link.observer) return 0;
  if (snapshot_offsets_.size() == kMaxAddresses) snapshot_offsets_.clear();
  int64_t& known = snapshot_offsets_[c.peer_ip() + ':' + std::to_string(link.listening_port)];
  if (link.took_snapshot) known = link.initial_offset;
  return known;
}

void Replication::note_needs(ReplicaFeatures features) {
  if (!recording()) return;
  for (; features != 0; features &= features - 1) last_needed_[std::countr_zero(features)] = offset();
}

ReplicaFeatures Replication::missed_by(const ReplicaLink& link) const {
  if (link.kind() == ReplicaKind::kKvasir || link.observer) return 0;
  // If its full sync is not known, it may have refused writes from before this server's start or own sync.
  // Only the data tells of those.
  ReplicaFeatures needed = link.snapshot_offset == 0 && !link.took_snapshot ? link.data_needs : 0;
  for (size_t i = 0; i < kReplicaFeatureCount; i++) {
    if (last_needed_[i] >= link.snapshot_offset) needed |= 1 << i;
  }
  return needed & ~(link.features() | declared_features);
}

int64_t Replication::count_reached(uint64_t stream_offset, bool aof) const {
  // The offset of a write from before the backlog began is clamped to 0, because any replica at offset 0 or
  // later got that write in its snapshot.
  const int64_t offset = std::max<int64_t>(offset_of(stream_offset), 0);
  return std::count_if(replicas_.begin(), replicas_.end(), [&](const Client* c) {
    const ReplicaLink& link = *c->replica;
    return link.stage == ReplicaStage::kOnline && !link.observer &&
           (aof ? link.aof_offset : link.ack_offset) >= offset;
  });
}

void Replication::wait(Client* c, std::unique_ptr<WaitsForReplicas> what) {
  if (what->deadline_ms != kNoDeadline) timed_++;
  c->waits_for_replicas = std::move(what);
  waiting_.push_back(c);
  wants_acks = true;
}

std::unique_ptr<WaitsForReplicas> Replication::stop_waiting(Client* c) {
  if (std::erase(waiting_, c) != 0 && c->waits_for_replicas->deadline_ms != kNoDeadline) timed_--;
  return std::move(c->waits_for_replicas);
}

int64_t Replication::next_deadline_ms() const {
  int64_t next = kNoDeadline;
  for (const Client* c : waiting_) {
    const int64_t at = c->waits_for_replicas->deadline_ms;
    if (at != kNoDeadline && (next == kNoDeadline || at < next)) next = at;
  }
  return next;
}

}  // namespace kvasir
