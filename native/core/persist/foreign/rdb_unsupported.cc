#include "persist/foreign/rdb_unsupported.h"

#include <cstdio>

#include "persist/rdb/rdb_file.h"

namespace kvasir {

std::string printable_key(const std::string& key) {
  constexpr size_t kMaxShown = 128;
  std::string text;
  for (const char c : key.substr(0, kMaxShown)) {
    if (c >= ' ' && c <= '~') {
      text += c;
    } else {
      char escape[5];
      snprintf(escape, sizeof escape, "\\x%02x", static_cast<uint8_t>(c));
      text += escape;
    }
  }
  return key.size() > kMaxShown ? text + "..." : text;
}

bool rdb_skip_module_parts(RdbInput& in) {
  uint64_t part, n;
  Slice bytes;
  std::string scratch;
  for (;;) {
    if (!in.length(&part)) return false;
    bool read = true;
    switch (static_cast<RdbModulePart>(std::min<uint64_t>(part, 255))) {
      case RdbModulePart::kEnd:
        return true;
      case RdbModulePart::kSigned:
      case RdbModulePart::kUnsigned:
        read = in.length(&n);
        break;
      case RdbModulePart::kFloat:
        read = in.bytes(4, &bytes);
        break;
      case RdbModulePart::kDouble:
        read = in.bytes(8, &bytes);
        break;
      case RdbModulePart::kString:
        read = in.string(&bytes, &scratch);
        break;
    }
    if (!read) return false;
  }
}

bool rdb_skip_module_value(RdbInput& in, uint64_t id, bool known_name) {
  const std::string name = rdb_module_name(id);
  const std::string version =
      known_name ? ", encoding version " + std::to_string(rdb_module_version(id)) : "";
  in.set_unsupported("a module value (type '" + name + "'" + version + ")", kDeleteKeyRemedy);
  return rdb_skip_module_parts(in);
}

bool rdb_skip_array(RdbInput& in) {
  enum Tag : uint8_t { kText, kInteger, kReal, kShortText };
  uint64_t count, has_cursor, index, tag;
  Slice bytes;
  std::string scratch;
  in.set_unsupported("an array", kDeleteKeyRemedy);
  if (!in.length(&count) || !in.length(&has_cursor)) return false;
  if (has_cursor != 0 && !in.length(&index)) return false;
  for (; count > 0; count--) {
    if (!in.length(&index) || !in.length(&tag)) return false;
    if (tag > kShortText) return in.refuse("Unknown array element type");
    if (!(tag == kInteger || tag == kReal ? in.bytes(8, &bytes) : in.string(&bytes, &scratch))) return false;
  }
  return true;
}

bool rdb_skip_key_metadata(RdbInput& in) {
  constexpr uint8_t kOptionalFlag = 1;
  uint64_t classes;
  if (!in.length(&classes)) return false;
  for (; classes > 0; classes--) {
    Slice spec;
    if (!in.bytes(4, &spec)) return false;
    if ((spec[0] & kOptionalFlag) == 0) {
      in.set_unsupported("module metadata", "Remove it with the module's commands on the source");
    }
    if (!rdb_skip_module_parts(in)) return false;
  }
  return true;
}

std::string rdb_module_aux_message(uint64_t module_id) {
  return "The RDB file contains AUX module data I can't load: no matching module '" +
         rdb_module_name(module_id) + "'. Drop the module's data on the source.";
}

std::string rdb_unsupported_message(const std::string* key, uint64_t db, const std::string& unsupported) {
  const std::string subject = key == nullptr ? "A key" : "Key '" + printable_key(*key) + "'";
  return subject + " in database " + std::to_string(db) + " holds " + unsupported;
}

}  // namespace kvasir
