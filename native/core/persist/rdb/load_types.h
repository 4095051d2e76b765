// Options, progress and results of loading an RDB.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

namespace kvasir {

class ValueCompression;

// Load throttling. May change during the load.
struct LoadPace {
  // Delay after every key, in µs; -n: 1 µs per n keys on average (key-load-delay).
  int64_t key_delay_us = 0;
  // Yield to the event loop at least every this many bytes (loading-process-events-interval-bytes).
  int64_t event_bytes = 2 << 20;
};

struct RdbLoadOptions {
  bool strict_version = true;   // rdb-version-check
  bool verify_checksum = true;  // rdbchecksum
  bool skip_checksum = false;   // overrides verify_checksum: the connection already checks integrity
  bool hide_user_data = true;   // hide-user-data-from-log
  bool replace_duplicates = false;
  bool empty_first = false;  // flush the keyspace once the version is accepted
  bool empty_lazily = true;
  // Skip expired keys, as a primary does unless it is replaying an AOF.
  bool drop_expired = true;
  int64_t clock_offset_ms = 0;  // of the clock by which they expire, from the system's
  // Propagate the deletion of skipped keys to the replication log.
  bool propagate_expired = false;
  // The RDB comes from our primary, so its migrating and importing slot states apply here too.
  bool from_primary = false;
  // True for a file, whose errors get check-rdb diagnostics. False for a socket, where an early end is a
  // connection error.
  bool from_file = true;
  const LoadPace* pace = nullptr;                    // must outlive the loader; nullptr: no throttling
  const std::function<void()>* after_key = nullptr;  // likewise; it may move any entry
  ValueCompression* compression = nullptr;           // likewise
};

enum class RdbLoadResult : uint8_t {
  kOk,
  kIncompatible,  // not an RDB, or an unsupported version: nothing was changed
  kFailed,        // partially loaded
  kUnsupported,   // partially loaded; valid but unsupported data: see LoadProgress::refusal
  kUnreadable,    // partially loaded; corrupt data: ends the process, unless a primary sent it
  kExit,          // like kUnreadable, without a closing log line
};

struct LoadProgress {
  uint64_t loaded_bytes = 0;
  uint64_t total_bytes = 0;  // 0: not known
  uint64_t used_memory = 0;  // of the server that wrote the file; 0: unknown
  uint64_t keys_loaded = 0, keys_expired = 0;
  bool by_redis = false;       // Redis wrote the file
  std::string valkey_version;  // of the server that wrote the file; empty: unknown
  std::string refusal;         // reason for kUnsupported; contains the key name, so must not be logged
};

// Slots being imported from another cluster node. Ranges are inclusive.
struct SlotImport {
  std::string name;  // kRdbIdDigits characters
  std::vector<std::pair<int, int>> ranges;
};

// The slot migrations recorded in an RDB.
struct ChangingSlots {
  // The keys of these slots are in the file but must stay hidden from clients.
  std::vector<SlotImport> imports;
  // Slots under manual migration (CLUSTER SETSLOT). Each entry is the slot number, '<' (importing) or '>'
  // (migrating), the node id (kRdbIdDigits characters) and a comma.
  std::string open;
};

// The dataset's position in the replication history.
struct RdbReplication {
  int stream_db = -1;  // the database selected in the replication log; -1: unknown
  std::string id;      // 40 digits; empty: not known
  int64_t offset = -1;
};

}  // namespace kvasir
