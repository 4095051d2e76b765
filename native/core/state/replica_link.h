// The primary's state for one replica, kept in its Client from the first REPLCONF on.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "replog/replication_log.h"

namespace kvasir {

// How far a replica is; names in INFO behind.
enum class ReplicaStage : uint8_t {
  kNone,         // has not asked to be synchronised
  kWaitSave,     // a save has to begin for it                                         wait_bgsave
  kSaving,       // the save is under way, and the stream waits for it from there on   wait_bgsave
  kSending,      // the file is being sent                                             send_bulk
  kOnline,       // gets the stream, or will with its first ACK                        online
  kTransmitted,  // wanted nothing but the data set and has it                         rdb_transmitted
  kLoadsApart,   // gets the stream while it loads what another connection brought     bg_transfer
};

struct ReplicaLink {
  ReplicaStage stage = ReplicaStage::kNone;
  // --- what it said ---
  bool capa_eof = false, capa_psync2 = false, capa_dual_channel = false;
  bool skip_checksum = false;  // its connection checks integrity: the data set needs no checksum
  bool rdb_only = false;       // wants no stream
  bool rdb_channel = false;    // is the second connection of a dual-channel synchronisation
  bool without_data = false, without_functions = false;  // rdb-filter-only
  bool old_protocol = false;                             // came with SYNC: acknowledges nothing
  uint32_t version = 0;                                  // 0xMMmmpp; 0: not known
  int listening_port = 0;
  std::string address;         // replica-announce-ip
  uint64_t rdb_client_id = 0;  // of its second connection
  std::string node_id;         // in the cluster; empty: it did not say
  // --- what we know ---
  std::unique_ptr<ReplicationLog::Reader> reader;  // where it stands in the stream
  bool held = false;                               // nothing of the stream before its first ACK
  int64_t initial_offset = 0;                      // that its data set was taken at
  int64_t ack_offset = 0, aof_offset = -1;         // applied; durable in its AOF, or -1
  int64_t ack_s = 0;                               // time of its last ACK
  int64_t input_s = 0;  // time of its last input, which may be a newline while it loads
  // The file that is being sent.
  int file = -1;
  uint64_t file_at = 0, file_size = 0;

  ReplicaLink() = default;
  ~ReplicaLink();
  ReplicaLink(const ReplicaLink&) = delete;
  ReplicaLink& operator=(const ReplicaLink&) = delete;

  // Whether the stream is to be sent to it now.
  [[nodiscard]] bool streams() const {
    return reader != nullptr && !held &&
           (stage == ReplicaStage::kOnline || stage == ReplicaStage::kLoadsApart);
  }
  // Bytes of the stream that wait for it.
  [[nodiscard]] uint64_t behind() const { return reader == nullptr ? 0 : reader->pending(); }
};

}  // namespace kvasir
