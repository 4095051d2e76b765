// The primary's state for one replica, kept in its Client from the first REPLCONF on.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "replog/replication_log.h"
#include "types/replica_features.h"

namespace kvasir {

// The progress of a replica's sync, with its name in INFO.
enum class ReplicaStage : uint8_t {
  kNone,         // has not sent PSYNC or SYNC
  kWaitSave,     // wait_bgsave: its save has not started
  kSaving,       // wait_bgsave: its save is running, and the log is retained from the save's start
  kSending,      // send_bulk: the RDB file is being sent
  kOnline,       // online: receives the log, or will after its first ACK
  kTransmitted,  // rdb_transmitted: asked only for the RDB, which has been sent
  kBgTransfer,   // bg_transfer: receives the log while it loads the RDB from its RDB channel
};

// What a replica runs, as far as its handshake tells.
enum class ReplicaKind : uint8_t { kValkey, kRedis, kKvasir };

struct ReplicaLink {
  ReplicaStage stage = ReplicaStage::kNone;
  // --- from REPLCONF ---
  bool capa_eof = false, capa_psync2 = false, capa_dual_channel = false;
  bool capa_dialects = false;     // Kvasir
  bool capa_rdb_channel = false;  // Redis 8
  bool skip_checksum = false;     // its connection checks integrity, so the RDB needs no checksum
  bool rdb_only = false;          // wants no replication log
  bool rdb_channel = false;       // the RDB channel of a dual-channel sync
  bool observer = false;          // reads the log but keeps no copy, so it never counts as a replica
  bool opts_out = false;          // of promotion: its last ACK had PRIORITY 0
  bool without_data = false, without_functions = false;  // rdb-filter-only
  bool old_protocol = false;                             // sent SYNC, and sends no ACKs
  uint32_t version = 0;                                  // 0xMMmmpp; 0: not known
  int listening_port = 0;
  std::string address;         // replica-announce-ip
  uint64_t rdb_client_id = 0;  // the client ID of its RDB channel
  std::string node_id;         // its cluster node ID; may be empty
  // --- sync state ---
  std::unique_ptr<ReplicationLog::Reader> reader;  // its position in the log
  bool held = false;                               // the log is not sent before its first ACK
  int64_t initial_offset = 0;                      // the offset of its snapshot
  int64_t ack_offset = 0, aof_offset = -1;         // applied; durable in its AOF, or -1
  bool took_snapshot = false;                      // its sync is a full one
  int64_t snapshot_offset = 0;     // of its last full sync, maybe on an earlier connection; 0 if not known
  ReplicaFeatures data_needs = 0;  // of the types in the data set, at its first ACK
  // What it lacks for the writes since its full sync. Unless this is 0, its acknowledged offsets stand still.
  ReplicaFeatures missed = 0;
  int64_t received_offset = 0;  // from its last ACK, even if it has missed a write
  int64_t ack_s = 0;            // time of its last ACK
  int64_t input_s = 0;          // time of its last input, which may be a newline while it loads
  // --- durable-replication ---
  bool acks_every_write = false;
  uint64_t copy_id = 0;
  int64_t awaited_offset = -1;    // announce the commit offset once it reaches this; -1: none
  int64_t announced_offset = -1;  // the commit offset that it was last told
  // The file that is being sent.
  int file = -1;
  uint64_t file_at = 0, file_size = 0;

  ReplicaLink() = default;
  ~ReplicaLink();
  ReplicaLink(const ReplicaLink&) = delete;
  ReplicaLink& operator=(const ReplicaLink&) = delete;

  [[nodiscard]] ReplicaKind kind() const {
    return capa_dialects ? ReplicaKind::kKvasir : version == 0 ? ReplicaKind::kRedis : ReplicaKind::kValkey;
  }
  // The features that its handshake proves.
  [[nodiscard]] ReplicaFeatures features() const;
  // Whether the log may be sent now.
  [[nodiscard]] bool streams() const {
    return reader != nullptr && !held &&
           (stage == ReplicaStage::kOnline || stage == ReplicaStage::kBgTransfer);
  }
  // Bytes of the log that have not been sent.
  [[nodiscard]] uint64_t behind() const { return reader == nullptr ? 0 : reader->pending(); }
};

}  // namespace kvasir
