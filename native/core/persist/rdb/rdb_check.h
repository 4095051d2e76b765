// Validates an RDB file without keeping its data, and reports like valkey-check-rdb. Used by `kvasir
// check-rdb`, and by check-aof for an RDB preamble.
//
// The output matches Valkey 9.1, because operators and scripts depend on the texts.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include "persist/rdb/rdb_file.h"
#include "persist/rdb/rdb_object.h"
#include "persist/rdb/rdb_profile.h"
#include "persist/rdb/rdb_source.h"

namespace kvasir {

// One item of an RDB, for copying it to another server.
struct RdbRecord {
  enum class Kind : uint8_t {
    kKey,              // data: a DUMP payload
    kLibrary,          // data: its source
    kScript,           // data: the source of a cached EVAL script
    kStreamDb,         // data: the database in which the replication log continues
    kSlotImport,       // no data: the file also has the hidden keys of an unfinished slot migration
    kUnsupportedKey,   // data: the message
    kUnsupportedData,  // data: the message, for data that is not part of a key
    kNotice,           // data: a message about something that is left out, and can be made again
    kIndex,  // data: a command that defines a search index, as strings of persist/rdb/search_record.h
  };
  Kind kind;
  uint64_t db;
  std::string key;
  int64_t expire_ms;
  std::string data;
};

class RdbCheck final : private RdbSource::Pacer {
 public:
  // Reads `size` bytes from fd, which the caller keeps owning. profiled: collect value statistics.
  RdbCheck(int fd, uint64_t size, bool profiled);
  // Reads the bytes that are pushed into source(), and appends to `records`. text() then holds only an error.
  RdbCheck(RdbSource::Pacer* pacer, std::vector<RdbRecord>* records, bool payloads);
  [[nodiscard]] RdbSource& source() { return source_; }

  enum class Verdict : uint8_t {
    kSound,
    kBad,
    kBroken,  // a value is inconsistent: valkey-check-rdb exits immediately
  };
  Verdict run();
  // Instead of run(): the AUX fields at the start of the file, up to those of search indexes.
  std::vector<RdbField> read_header();

  // The report, as newline-terminated lines.
  [[nodiscard]] const std::string& text() const { return text_; }
  // Current read offset: the file size if the file is valid and nothing follows the RDB.
  [[nodiscard]] uint64_t offset() const { return source_.offset(); }
  [[nodiscard]] int version() const { return source_.version; }
  // The version loads only with rdb-version-check relaxed.
  [[nodiscard]] bool unknown_version() const { return is_unknown_version(version()); }

  struct Counts {
    uint64_t keys = 0, expires = 0, expired = 0, functions = 0, scripts = 0;
  };
  [[nodiscard]] const Counts& counts() const { return counts_; }
  // Rows are indexed by Type. No Type is 5, so that row holds module values.
  static constexpr size_t kModuleRow = 5;
  static constexpr size_t kPathHashRow = static_cast<size_t>(Type::kStream) + 1;
  // A row for each of Valkey's types. Any further type is counted in kModuleRow.
  using Profiles = std::array<RdbProfile, kPathHashRow + 1>;
  // Indexed by database, with at least one element. Databases from kMaxDatabases on are omitted.
  [[nodiscard]] const std::deque<Profiles>& profiles() const { return profiles_; }

 private:
  static constexpr uint64_t kMaxDatabases = 1 << 14;

  bool pause(bool /*starving*/) override { return true; }
  void add_line(const std::string& what);
  // Reports the error and returns kBad.
  Verdict fail(const std::string& error);
  // Reports a failed read.
  Verdict stop();

  // How one step of the file ended.
  enum class Step : uint8_t { kNext, kEnd, kShort, kFailed };
  bool read_magic();
  Step read_part(uint8_t type);
  Step read_opcode(RdbOpcode code);
  Step read_field();
  Step read_slot_import();
  Step read_module_field();
  Step read_entry(uint8_t type);
  void record(RdbRecord::Kind kind, std::string data);
  void report_unsupported(RdbRecord::Kind kind, const std::string& message);
  void note(const Entry* e);
  Verdict check_sum();
  Step failed(const std::string& error) {
    fail(error);
    return Step::kFailed;
  }

  RdbSource source_;
  const bool profiled_;
  const EncodingLimits limits_;
  const int64_t now_ms_;
  std::string text_;
  std::vector<RdbRecord>* const records_ = nullptr;
  const bool payloads_ = false;
  uint64_t unsupported_ = 0;
  Counts counts_;
  std::deque<Profiles> profiles_;
  uint64_t db_ = 0;
  int64_t expire_ms_ = kNoExpiry;
  std::string key_, scratch_;
  const char* activity_ = "start";
  int type_ = -1;         // RDB type of the current value; -1 between values
  bool has_key_ = false;  // key_ is its key
};

}  // namespace kvasir
