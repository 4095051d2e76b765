#include "persist/rdb/rdb_file.h"

#include <algorithm>
#include <cstdio>
#include <cstring>

#include "base/hashing/crc16.h"
#include "base/math/numbers.h"
#include "persist/rdb/rdb_object.h"

namespace kvasir {

namespace {

void opcode(RdbWriter& out, RdbOpcode code) { out.byte(static_cast<uint8_t>(code)); }

void field(RdbWriter& out, Slice name, int64_t value) {
  char digits[kInt64Chars];
  rdb_write_field(out, name, {digits, format_i64(digits, value)});
}

}  // namespace

void rdb_write_field(RdbWriter& out, Slice name, Slice value) {
  opcode(out, RdbOpcode::kField);
  out.string(name);
  out.string(value);
}

void rdb_write_header(RdbWriter& out, const RdbHeader& header) {
  char magic[16];
  const char* format = header.version > kLastForeignVersion ? "VALKEY%03d" : "REDIS%04d";
  const int n = snprintf(magic, sizeof magic, format, static_cast<int>(header.version));
  out.bytes({magic, static_cast<size_t>(n)});
  rdb_write_field(out, "valkey-ver", header.server_version);
  field(out, "redis-bits", 64);
  field(out, "ctime", header.time_s);
  field(out, "used-mem", static_cast<int64_t>(header.used_memory));
  if (header.replication) {
    field(out, "repl-stream-db", header.replication->stream_db);
    rdb_write_field(out, "repl-id", header.replication->id);
    field(out, "repl-offset", header.replication->offset);
  }
  field(out, "aof-base", header.aof_base ? 1 : 0);
  if (!header.slots.open.empty()) rdb_write_field(out, kOpenSlotsField, header.slots.open);
  for (const RdbField& extra : header.fields) rdb_write_field(out, extra.name, extra.value);
  for (const std::string& source : header.libraries) {
    opcode(out, RdbOpcode::kFunction);
    out.string(source);
  }
  for (const SlotImport& import : header.slots.imports) {
    opcode(out, RdbOpcode::kSlotImport);
    out.string(import.name);
    out.length(import.ranges.size());
    for (const auto& [first, last] : import.ranges) {
      out.length(static_cast<uint64_t>(first));
      out.length(static_cast<uint64_t>(last));
    }
  }
}

bool open_slots_valid(Slice text) {
  constexpr size_t kMaxNumberDigits = 5;
  while (!text.empty()) {
    size_t digits = 0;
    unsigned slot = 0;
    while (digits < std::min(text.size, kMaxNumberDigits) && text[digits] >= '0' && text[digits] <= '9') {
      slot = slot * 10 + static_cast<unsigned>(text[digits++] - '0');
    }
    const size_t one = digits + 1 + kRdbIdDigits + 1;
    if (digits == 0 || slot >= kSlotCount || text.size < one) return false;
    if ((text[digits] != '<' && text[digits] != '>') || text[one - 1] != ',') return false;
    const char* const id = text.data + digits + 1;
    const auto printable = [](char c) { return c > ' ' && c <= '~' && c != ','; };
    if (!std::all_of(id, id + kRdbIdDigits, printable)) return false;
    text = {text.data + one, text.size - one};
  }
  return true;
}

void rdb_write_select(RdbWriter& out, int db) {
  opcode(out, RdbOpcode::kSelect);
  out.length(static_cast<uint64_t>(db));
}

void rdb_write_sizes(RdbWriter& out, uint64_t keys, uint64_t expires) {
  opcode(out, RdbOpcode::kResize);
  out.length(keys);
  out.length(expires);
}

bool rdb_read_deadline(RdbInput& in, RdbOpcode code, int64_t* ms) {
  if (code == RdbOpcode::kDeadline) {
    Slice bytes;
    if (!in.bytes(4, &bytes)) return false;
    int32_t seconds;
    memcpy(&seconds, bytes.data, 4);
    *ms = int64_t{seconds} * 1000;
    return true;
  }
  uint64_t n;
  if (!in.le64(&n)) return false;
  *ms = static_cast<int64_t>(n);
  return true;
}

bool rdb_write_entry_head(RdbWriter& out, const Entry& e, const RdbEntryOptions& options) {
  const RdbType type = rdb_type_of(e);
  if (options.version <= kRdbOldVersion && static_cast<uint8_t>(type) >= kFirstForeignType) return false;
  if (rdb_version_for(e.type(), options.version) != options.version) return false;
  if (e.expire_ms() != kNoExpiry) {
    opcode(out, RdbOpcode::kDeadlineMs);
    out.le64(static_cast<uint64_t>(e.expire_ms()));
  }
  if (options.access == RdbAccess::kIdle) {
    opcode(out, RdbOpcode::kIdle);
    out.length(options.access_value);
  } else if (options.access == RdbAccess::kFrequency) {
    opcode(out, RdbOpcode::kFrequency);
    out.byte(static_cast<uint8_t>(options.access_value));
  }
  out.byte(static_cast<uint8_t>(type));
  out.string(e.key());
  return true;
}

bool rdb_write_entry(RdbWriter& out, const Entry& e, const RdbEntryOptions& options) {
  if (!rdb_write_entry_head(out, e, options)) return false;
  rdb_save_value(out, e);
  return true;
}

void rdb_write_end(RdbWriter& out) { opcode(out, RdbOpcode::kEnd); }

const char* rdb_signature_error(Slice magic) {
  return magic.str().starts_with("VCS") ? "Invalid or unsupported RDB stream envelope"
                                        : "Wrong signature trying to load DB from file";
}

std::vector<std::string> rdb_error_lines(const RdbPlace& place, const std::string& error) {
  std::vector<std::string> lines = {
      "--- RDB ERROR DETECTED ---",
      "[offset " + std::to_string(place.offset) + "] " + error,
      std::string("[additional info] While doing: ") + place.activity,
  };
  // The key is printed as a C string: it ends at the first NUL.
  if (place.key != nullptr) {
    lines.push_back(std::string("[additional info] Reading key '") + place.key->c_str() + "'");
  }
  if (place.type >= 0) {
    lines.push_back("[additional info] Reading type " + std::to_string(place.type) + " (" +
                    rdb_type_name(static_cast<uint8_t>(place.type), place.version) + ")");
  }
  return lines;
}

}  // namespace kvasir
