#include "persist/rdb/rdb_check.h"

#include <algorithm>
#include <cstdlib>
#include <cstring>
#include <limits>

#include "base/hashing/crc16.h"
#include "base/system/clock.h"
#include "keyspace/value.h"
#include "persist/foreign/rdb_foreign_indexes.h"
#include "persist/foreign/rdb_redis.h"
#include "persist/foreign/rdb_unsupported.h"
#include "persist/rdb/dump_payload.h"
#include "persist/rdb/search_record.h"

namespace kvasir {

RdbCheck::RdbCheck(int fd, uint64_t size, bool profiled)
    : source_(static_cast<Pacer*>(this), fd, size), profiled_(profiled), now_ms_(wall_ms()), profiles_(1) {
  source_.keep_checksum();
}

RdbCheck::RdbCheck(RdbSource::Pacer* pacer, std::vector<RdbRecord>* records, bool payloads)
    : source_(pacer), profiled_(false), now_ms_(wall_ms()), records_(records), payloads_(payloads) {
  source_.keep_checksum();
}

namespace {

void record_index_definition(std::vector<RdbRecord>* records, Slice definition) {
  search::RecordReader in(definition);
  const uint64_t db = in.number(INT32_MAX);
  if (records != nullptr && in.valid())
    records->push_back({RdbRecord::Kind::kIndex, db, "", -1, in.rest().str()});
}

// A line may quote a key or a field, whose control characters must not end it or reach the terminal.
void append_line(std::string* text, const std::string& line) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  for (const char c : line) {
    const auto byte = static_cast<unsigned char>(c);
    if (byte >= ' ' && byte != 0x7f) {
      text->push_back(c);
    } else {
      text->append({'\\', 'x', kDigits[byte >> 4U], kDigits[byte & 0xfU]});
    }
  }
  text->push_back('\n');
}

}  // namespace

void RdbCheck::record(RdbRecord::Kind kind, std::string data) {
  if (records_ != nullptr)
    records_->push_back({kind, db_, has_key_ ? key_ : "", expire_ms_, std::move(data)});
}

void RdbCheck::report_unsupported(RdbRecord::Kind kind, const std::string& message) {
  constexpr uint64_t kMaxListed = 1000;
  if (records_ != nullptr) return record(kind, message);
  // Unsupported data is listed only for Redis's RDB versions. For Valkey's versions the report must match
  // valkey-check-rdb, which accepts module data.
  if (is_redis_version(version()) && unsupported_++ < kMaxListed) add_line(message);
}

void RdbCheck::add_line(const std::string& what) {
  if (records_ != nullptr) return;
  text_.append("[offset ").append(std::to_string(offset())).append("] ");
  append_line(&text_, what);
}

RdbCheck::Verdict RdbCheck::fail(const std::string& error) {
  for (const std::string& line :
       rdb_error_lines({offset(), activity_, has_key_ ? &key_ : nullptr, type_, version()}, error)) {
    append_line(&text_, line);
  }
  return Verdict::kBad;
}

RdbCheck::Verdict RdbCheck::stop() {
  if (!source_.refused()) return fail("Unexpected EOF reading RDB file");
  fail("Internal error in RDB reading offset " + std::to_string(offset()) + " -> " + source_.refusal());
  return Verdict::kBroken;
}

RdbCheck::Verdict RdbCheck::run() {
  Slice magic;
  if (!source_.read_magic(&magic)) return stop();
  const bool redis = memcmp(magic.data, "REDIS0", 6) == 0;
  if (!redis && memcmp(magic.data, "VALKEY", 6) != 0) {
    return fail(rdb_signature_error(magic));
  }
  source_.version = atoi(magic.str().c_str() + 6);  // NOLINT(cert-err34-c): a non-number gives version 0
  if (version() < 1 || (version() < kFirstForeignVersion && !redis) ||
      (version() > kLastForeignVersion && redis)) {
    return fail("Can't handle RDB format version " + std::to_string(version()));
  }
  if (unknown_version()) {
    add_line((version() > kRdbVersion ? "Future" : "Foreign") +
             (" RDB version " + std::to_string(version())) + " detected");
  }
  for (;;) {
    activity_ = "read-type";
    uint8_t type;
    if (!source_.byte(&type)) return stop();
    switch (read_part(type)) {
      case Step::kNext:
        break;
      case Step::kEnd:
        return check_sum();
      case Step::kShort:
        return stop();
      case Step::kFailed:
        return Verdict::kBad;
    }
  }
}

std::vector<RdbField> RdbCheck::read_header() {
  std::vector<RdbField> fields;
  Slice bytes;
  if (!source_.read_magic(&bytes)) return fields;
  uint8_t type = 0;
  while (source_.byte(&type) && type == static_cast<uint8_t>(RdbOpcode::kField)) {
    if (!source_.string(&bytes, &scratch_) || bytes.view().starts_with(kSearchFieldPrefix)) break;
    std::string name = bytes.str();
    if (!source_.string(&bytes, &scratch_)) break;
    fields.push_back({std::move(name), bytes.str()});
  }
  return fields;
}

RdbCheck::Verdict RdbCheck::check_sum() {
  if (version() < 5) return source_.finish() ? Verdict::kSound : stop();
  activity_ = "check-sum";
  const uint64_t expected = source_.checksum();
  uint64_t stored;
  if (!source_.le64(&stored) || !source_.finish()) return stop();
  if (source_.has_frame_checksum()) {
    add_line("Logical RDB CRC64 skipped for streaming-compressed input");
  } else if (stored != 0 && stored != expected) {
    return fail("RDB CRC error");
  } else {
    add_line(stored == 0 ? "RDB file was saved with checksum disabled: no check performed." : "Checksum OK");
  }
  if (unsupported_ == 0) return Verdict::kSound;
  add_line("The file is intact but cannot be loaded. Unsupported items: " + std::to_string(unsupported_) +
           ". 'kvasir import --skip-unsupported' copies the rest.");
  return Verdict::kBad;
}

RdbCheck::Step RdbCheck::read_part(uint8_t type) {
  constexpr auto kFirstOpcode = static_cast<uint8_t>(RdbOpcode::kSlotImport);
  if (is_redis_opcode(type, version()))
    return rdb_read_redis_record(source_, type) ? Step::kNext : Step::kShort;
  if (is_inline_command(type, version())) return failed(kInlineCommandRefusal);
  if (type >= kFirstOpcode) return read_opcode(static_cast<RdbOpcode>(type));
  const std::string number = std::to_string(type);
  if (is_foreign_version(version()) && type >= kFirstForeignType) {
    return failed("Unknown object type " + number + " in RDB file with foreign version " +
                  std::to_string(version()));
  }
  if (rdb_type_known(type, version()) || type == kRdbModulePreRelease || rdb_is_newer_type(type, version()))
    return read_entry(type);
  if (version() > kRdbNewestVersion) {
    return failed("Unknown object type " + number + " in RDB file with future version " +
                  std::to_string(version()));
  }
  return failed("Invalid object type: " + number);
}

RdbCheck::Step RdbCheck::read_opcode(RdbOpcode code) {
  RdbSource& in = source_;
  uint64_t n, second, third;
  uint8_t count;
  Slice bytes;
  const auto done = [](bool read) { return read ? Step::kNext : Step::kShort; };
  switch (code) {
    case RdbOpcode::kDeadline:
    case RdbOpcode::kDeadlineMs:
      activity_ = "read-expire";
      return done(rdb_read_deadline(in, code, &expire_ms_));
    case RdbOpcode::kFrequency:
      return done(in.byte(&count));
    case RdbOpcode::kIdle:
      return done(in.length(&n));
    case RdbOpcode::kSelect:
      activity_ = "read-len";
      if (!in.length(&db_)) return Step::kShort;
      add_line("Selecting DB ID " + std::to_string(db_));
      if (db_ > std::numeric_limits<int>::max())
        return failed("Invalid DB ID " + std::to_string(db_) + " in RDB");
      if (db_ < kMaxDatabases && db_ >= profiles_.size()) profiles_.resize(db_ + 1);
      return Step::kNext;
    case RdbOpcode::kResize:
      activity_ = "read-len";
      return done(in.length(&n) && in.length(&second));
    case RdbOpcode::kSlotInfo:
      return done(in.length(&n) && in.length(&second) && in.length(&third));
    case RdbOpcode::kSlotImport:
      return read_slot_import();
    case RdbOpcode::kField:
      activity_ = "read-aux";
      return read_field();
    case RdbOpcode::kModuleAux:
      activity_ = "read-module-aux";
      return read_module_field();
    case RdbOpcode::kFunctionPreRelease:
      return failed("Pre-release function format not supported " + std::to_string(version()));
    case RdbOpcode::kFunction:
      activity_ = "read-functions";
      if (!in.string(&bytes, &scratch_)) {
        return in.refused() ? Step::kShort : failed("Failed loading library, Failed loading library payload");
      }
      counts_.functions++;
      record(RdbRecord::Kind::kLibrary, bytes.str());
      return Step::kNext;
    case RdbOpcode::kEnd:
      return Step::kEnd;
  }
  return Step::kShort;
}

RdbCheck::Step RdbCheck::read_field() {
  Slice bytes;
  if (!source_.string(&bytes, &scratch_)) return Step::kShort;
  const std::string name = bytes.str();
  if (!source_.string(&bytes, &scratch_)) return Step::kShort;
  if (equals_nocase(name, "lua")) {
    counts_.scripts++;
    record(RdbRecord::Kind::kScript, bytes.str());
  }
  if (equals_nocase(name, "repl-stream-db")) record(RdbRecord::Kind::kStreamDb, bytes.str());
  const bool is_search = name.starts_with(kSearchFieldPrefix);
  if (name == search::kDefinitionField) record_index_definition(records_, bytes);
  // Printed as C strings: each ends at its first NUL.
  const std::string value = is_search ? std::to_string(bytes.size) + " bytes" : bytes.str();
  add_line(std::string("AUX FIELD ") + name.c_str() + " = '" + value.c_str() + "'");
  return Step::kNext;
}

RdbCheck::Step RdbCheck::read_slot_import() {
  Slice name;
  uint64_t ranges, first, last;
  if (!source_.string(&name, &scratch_)) return Step::kShort;
  if (name.size != kRdbIdDigits) return failed("Invalid slot import job name length in RDB");
  if (!source_.length(&ranges)) return Step::kShort;
  for (; ranges > 0; ranges--) {
    if (!source_.length(&first) || !source_.length(&last)) return Step::kShort;
    if (first > last || last >= kSlotCount) {
      return failed("Invalid slot import range in RDB: start=" + std::to_string(first) +
                    " end=" + std::to_string(last));
    }
  }
  record(RdbRecord::Kind::kSlotImport, "");
  return Step::kNext;
}

RdbCheck::Step RdbCheck::read_module_field() {
  uint64_t id, kind, when;
  if (!source_.length(&id) || !source_.length(&kind) || !source_.length(&when)) return Step::kShort;
  if (kind != static_cast<uint64_t>(RdbModulePart::kUnsigned)) return failed("bad when_opcode");
  add_line("MODULE AUX for: " + rdb_module_name(id));
  ModuleAux aux;
  if (!rdb_read_module_aux(source_, id, &aux)) return Step::kShort;
  for (const std::string& notice : aux.notices) record(RdbRecord::Kind::kNotice, notice);
  for (const std::string& definition : aux.definitions) record_index_definition(records_, definition);
  if (!aux.supported) report_unsupported(RdbRecord::Kind::kUnsupportedData, rdb_module_aux_message(id));
  return aux.read || rdb_skip_module_parts(source_) ? Step::kNext : Step::kShort;
}

RdbCheck::Step RdbCheck::read_entry(uint8_t type) {
  type_ = type;
  Slice bytes;
  activity_ = "read-key";
  if (!source_.string(&bytes, &scratch_) || bytes.size > std::numeric_limits<uint32_t>::max()) {
    return Step::kShort;
  }
  key_ = bytes.str();
  has_key_ = true;
  counts_.keys++;
  activity_ = "read-object-value";
  if (type == kRdbModulePreRelease) {
    source_.refuse("Pre-release module format not supported");
    return Step::kShort;
  }
  Entry* e = nullptr;
  switch (rdb_load_value(source_, type, key_, expire_ms_, limits_, &e)) {
    case RdbLoaded::kCorrupt:
      return Step::kShort;
    case RdbLoaded::kEmpty:
      // A server skips an empty collection, but valkey-check-rdb treats it as the end of the file.
      if (records_ == nullptr) return Step::kShort;
      break;
    case RdbLoaded::kUnsupported:
      // The end of a value of an unknown type cannot be found.
      if (!rdb_type_known(type, version()))
        return failed(rdb_unsupported_message(&key_, db_, source_.unsupported));
      report_unsupported(RdbRecord::Kind::kUnsupportedKey,
                         rdb_unsupported_message(&key_, db_, source_.unsupported));
      source_.unsupported.clear();
      if (type == kRdbModule) note(nullptr);
      break;
    case RdbLoaded::kOk:
      record(RdbRecord::Kind::kKey, payloads_ ? portable_payload(*e) : "");
      note(e);
      value_destroy(e);
  }
  if (expire_ms_ != kNoExpiry) counts_.expires++;
  if (expire_ms_ != kNoExpiry && expire_ms_ < now_ms_) counts_.expired++;
  expire_ms_ = kNoExpiry;
  type_ = -1;
  has_key_ = false;
  return Step::kNext;
}

void RdbCheck::note(const Entry* e) {
  if (!profiled_ || db_ >= kMaxDatabases) return;
  Profiles& profiles = profiles_[db_];
  if (e == nullptr) {
    profiles[kModuleRow].add_opaque(key_.size(), expire_ms_, now_ms_);
  } else {
    const auto row = static_cast<size_t>(e->type());
    profiles[row < kPathHashRow             ? row
             : e->type() == Type::kPathHash ? kPathHashRow
                                            : kModuleRow]
        .add(*e, now_ms_);
  }
}

}  // namespace kvasir
