// The data plane's replication state: offsets, the backlog, the replicas and the clients in WAIT. The control
// plane (src/replication) decides how replicas are synchronised and which history this server follows.
//
// Offsets. The replication log counts its own bytes. A history, the sequence of writes that a replication id
// names, spans several servers. Its offset (the replication offset) is the log's offset plus a constant that
// changes only when a new history begins. Without a backlog, the history's offset grows by one for each
// command written to the AOF, as in Valkey, so that diverged servers have different offsets.
//
// The backlog is a reader that trails the log. The bytes that it retains serve partial resynchronization.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "replog/replication_log.h"
#include "state/clients/client.h"
#include "state/replication/replica_link.h"

namespace kvasir {

// A client in WAIT or WAITAOF.
struct WaitsForReplicas {
  uint64_t offset = 0;       // the log offset that must be reached
  int64_t replicas = 0;      // by this many replicas
  bool aof = false;          // and be fsynced to their AOFs
  bool local = false;        // and to the local AOF
  uint64_t aof_inserts = 0;  // AofWriter::Position::inserts when the wait began
  int64_t deadline_ms = 0;   // as Core::elapsed_ms(); kNoDeadline: no timeout
  uint64_t run_ns = 0;       // time spent in the command so far
};

class Replication {
 public:
  explicit Replication(ReplicationLog* stream) : stream_(stream) {}
  bool reports_acks = false;  // report every ACK to the control plane
  Replication(const Replication&) = delete;
  Replication& operator=(const Replication&) = delete;

  // --- the history ---
  [[nodiscard]] bool recording() const { return backlog_ != nullptr; }
  // The replication offset.
  [[nodiscard]] int64_t offset() const {
    return recording() ? base_ + static_cast<int64_t>(stream_->offset()) : stopped_offset_;
  }
  // Starts an empty backlog at replication offset `offset`.
  void record_from(int64_t offset);
  // Drops the backlog. Precondition: only the AOF still reads the log.
  void stop_recording();
  // Adds `bytes` to the offsets of all data in the backlog.
  void shift(int64_t bytes) { base_ += bytes; }
  // Sets the offset while there is no backlog.
  void set_offset(int64_t offset) { stopped_offset_ = offset; }
  // Called for each command that is appended to the log.
  void count_command() {
    if (!recording()) stopped_offset_++;
  }
  // repl-backlog-size. More is kept while a replica still needs it.
  uint64_t backlog_size = 10 << 20;
  // One trim of the backlog frees at most this much plus an eighth of the excess over backlog_size. The work
  // is limited because the excess can be gigabytes after a slow replica is dropped.
  static constexpr uint64_t kMinTrimBytes = 4 << 20;
  void trim();
  // The backlog has the bytes (first_offset(), offset()].
  [[nodiscard]] int64_t first_offset() const { return base_ + static_cast<int64_t>(backlog_->offset()); }
  [[nodiscard]] int64_t length() const { return recording() ? static_cast<int64_t>(backlog_->pending()) : 0; }
  // Returns a reader at `offset`, or nullptr if the backlog does not cover it.
  std::unique_ptr<ReplicationLog::Reader> reader_from(int64_t offset) const;

  // In order of arrival. Each has a ReplicaLink.
  [[nodiscard]] const std::vector<Client*>& replicas() const { return replicas_; }
  void add(Client* c);
  // Removes the client, if it is listed. The log position of an RDB channel moves to `places`.
  void remove(Client* c);
  // For each closed RDB channel, by client ID: the position from which the replication log is retained.
  struct Place {
    std::unique_ptr<ReplicationLog::Reader> reader;
    int64_t offset;  // replication offset
  };
  std::map<uint64_t, Place> places;
  void acknowledged(Client& c, int64_t offset, int64_t aof_offset, int64_t now_s);

  // --- replicas that are other servers, which acknowledge a write even if it has failed there ---
  // Whether a replica of this kind has ever connected.
  [[nodiscard]] bool has_served(ReplicaKind kind) const { return served_[static_cast<size_t>(kind)]; }
  // Records that the next write in the log needs these features.
  void note_needs(ReplicaFeatures features);
  // What the replica lacks for the writes since its last full sync.
  [[nodiscard]] ReplicaFeatures missed_by(const ReplicaLink& link) const;
  ReplicaFeatures declared_features = 0;  // replica-features

  // Converts an offset of the log to a replication offset.
  [[nodiscard]] int64_t offset_of(uint64_t stream_offset) const {
    return base_ + static_cast<int64_t>(stream_offset);
  }

  // --- the primary of this server ---
  Client* primary = nullptr;     // its connection, once we are synchronised
  uint64_t failed_commands = 0;  // failed commands of the primary, since the last full sync
  // Set once a write of the primary has failed: the last offset at which the data was equal to the primary's.
  // No later offset is acknowledged until a full sync.
  std::optional<int64_t> diverged_at;
  // Set while the primary has selected a database that this server lacks.
  std::optional<int> missing_db;
  // A full sync has discarded the data that offset() describes, and has not completed.
  bool discarded = false;
  void mark_diverged() {
    if (!diverged_at) diverged_at = offset();
  }
  // The highest offset up to `offset` that may be acknowledged.
  [[nodiscard]] int64_t confirmable(int64_t offset) const {
    return std::min(offset, diverged_at.value_or(offset));
  }

  // --- clients that wait ---
  // The log's offset when a full sync last replaced this server's data.
  uint64_t replaced_at = 0;
  // Whether the write that ends at `stream_offset` may have been lost in a full sync, even if replicas reach
  // its offset. Without a backlog the answer is false, because later writes then do not advance a client's
  // offset, and the client would be refused forever.
  [[nodiscard]] bool precedes_full_sync(uint64_t stream_offset) const {
    return recording() && stream_offset != 0 && stream_offset <= replaced_at;
  }
  [[nodiscard]] int64_t count_reached(uint64_t stream_offset, bool aof) const;
  void wait(Client* c, std::unique_ptr<WaitsForReplicas> what);
  std::unique_ptr<WaitsForReplicas> stop_waiting(Client* c);
  [[nodiscard]] const std::vector<Client*>& waiting() const { return waiting_; }
  // Waiting clients that have a timeout.
  [[nodiscard]] size_t timed() const { return timed_; }
  [[nodiscard]] int64_t next_deadline_ms() const;
  // A waiting client needs REPLCONF GETACK to be sent.
  bool wants_acks = false;
  // The primary has sent REPLCONF GETACK.
  bool ack_due = false;

 private:
  int64_t snapshot_offset_of(const Client& c);

  std::array<bool, 3> served_{};  // by ReplicaKind
  // By feature: an offset at or before the start of the last write that needed it.
  std::array<std::optional<int64_t>, kReplicaFeatureCount> last_needed_;
  std::map<std::string, int64_t> snapshot_offsets_;  // of each replica's last full sync, by its address
  ReplicationLog* stream_;
  std::unique_ptr<ReplicationLog::Reader> backlog_;
  int64_t base_ = 0;
  int64_t stopped_offset_ = 0;
  std::vector<Client*> replicas_;
  std::vector<Client*> waiting_;
  size_t timed_ = 0;
};

}  // namespace kvasir
