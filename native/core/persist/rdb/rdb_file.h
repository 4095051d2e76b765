// The structure of an RDB file around its values. See docs/internals/formats.md.
//
//   file      magic and version (9 bytes), fields, libraries, imports, databases, 255, CRC-64 (0: none)
//
//   field     250, name, value (strings)
//
//   library   245, source (string)
//
//   import    243, name (string), number of ranges, first and last slot of each
//
//   database  254, number; 251, keys, keys with a deadline; entries
//
//   entry     [252, deadline ms (i64 LE)] [248, idle seconds | 249, access count (byte)] type, key, value
//
// The write functions may be called in any order that yields a valid file; a database may appear more than
// once.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "keyspace/entry.h"
#include "persist/rdb/load_types.h"
#include "persist/rdb/rdb_io.h"
#include "persist/rdb/rdb_module.h"

namespace kvasir {

inline constexpr uint16_t kRdbOldVersion = 11;  // the version that replicas before 9.0 read
// The range of versions that Valkey leaves to other products.
inline constexpr int kFirstForeignVersion = 12, kLastForeignVersion = 79;

enum class RdbOpcode : uint8_t {
  kSlotImport = 243,
  kSlotInfo = 244,
  kFunction = 245,
  kFunctionPreRelease = 246,
  kModuleAux = 247,
  kIdle = 248,
  kFrequency = 249,
  kField = 250,
  kResize = 251,
  kDeadlineMs = 252,
  kDeadline = 253,
  kSelect = 254,
  kEnd = 255,
};

// Whether the opcode is the one that, in version 81, precedes a command that ran during a forkless full sync.
// Only a replica that announces the capability `inband-repl` is sent such commands, and they stay in its RDB
// file until its next save.
constexpr bool is_inline_command(uint8_t code, int version) {
  return code == 242 && version == kRdbNewestVersion;
}
inline constexpr char kInlineCommandRefusal[] =
    "The RDB holds commands of a forkless full sync, which Kvasir does not replay. "
    "Load it in Valkey, run SAVE there, or BGREWRITEAOF for an AOF, and copy the new files.";

// Types of values that modules have written.
inline constexpr uint8_t kRdbModulePreRelease = 6, kRdbModule = 7;

// Length of replication ids and slot import names.
inline constexpr size_t kRdbIdDigits = 40;
// The AUX field that stores ChangingSlots::open.
inline constexpr char kOpenSlotsField[] = "cluster-slot-states";

// The AUX fields of search indexes (search/index/saved_indexes.h) have names that start with this.
inline constexpr std::string_view kSearchFieldPrefix = "kvasir-search-";

struct RdbField {
  std::string name, value;
};
// Gives one field with each call, and returns false after the last.
using RdbFieldSource = std::function<bool(RdbField* out)>;

struct RdbHeader {
  uint16_t version = kRdbVersion;
  bool aof_base = false;
  std::string server_version;
  int64_t time_s = 0;
  uint64_t used_memory = 0;
  std::optional<RdbReplication> replication;
  ChangingSlots slots;
  std::span<const std::string> libraries;  // sources of functions
  std::vector<RdbField> fields;
};

void rdb_write_header(RdbWriter& out, const RdbHeader& header);
void rdb_write_field(RdbWriter& out, Slice name, Slice value);
// Whether `text` has the format of ChangingSlots::open.
bool open_slots_valid(Slice text);
void rdb_write_select(RdbWriter& out, int db);
// Writes the RESIZEDB hint, which follows the first rdb_write_select() of a database.
void rdb_write_sizes(RdbWriter& out, uint64_t keys, uint64_t expires);

// Reads the operand of kDeadline (seconds) or kDeadlineMs. Returns false at the end of the input.
bool rdb_read_deadline(RdbInput& in, RdbOpcode code, int64_t* ms);

// Which access metadata is saved with each key; depends on maxmemory-policy.
enum class RdbAccess : uint8_t { kNone, kIdle, kFrequency };
struct RdbEntryOptions {
  uint16_t version = kRdbVersion;
  RdbAccess access = RdbAccess::kNone;
  uint32_t access_value = 0;  // this entry's idle seconds or LFU counter
};
// Writes the entry up to its value. Returns false, and writes nothing, if the RDB version cannot represent
// the value (such as hash field deadlines).
bool rdb_write_entry_head(RdbWriter& out, const Entry& e, const RdbEntryOptions& options);
// Like rdb_write_entry_head(), and also writes the value.
bool rdb_write_entry(RdbWriter& out, const Entry& e, const RdbEntryOptions& options);
// Writes the EOF opcode. The checksum must follow.
void rdb_write_end(RdbWriter& out);

// The error for a file that does not begin with a known magic.
const char* rdb_signature_error(Slice magic);

// A reader's position in a file, for error reports.
struct RdbPlace {
  uint64_t offset;
  const char* activity;
  const std::string* key;  // nullptr: no key is being read, or user data is hidden
  int type;                // of the value that is being read; -1: none is
  int version;
};
// The lines of Valkey's report for an RDB error.
std::vector<std::string> rdb_error_lines(const RdbPlace& place, const std::string& error);

}  // namespace kvasir
