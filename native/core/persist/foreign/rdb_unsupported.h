// RDB content that this server cannot hold. It is parsed far enough to name it and to find its end, so that a
// check can list all of it and an import can skip it. The functions set RdbInput::unsupported, and return
// false if the input is damaged or ends early.
#pragma once

#include <cstdint>
#include <string>

#include "persist/rdb/rdb_object.h"

namespace kvasir {

inline constexpr char kDeleteKeyRemedy[] = "Delete the key on the source or store it as another type";

// Whether an unknown type number may come from a newer server, and so counts as unsupported instead of as
// damage.
constexpr bool rdb_is_newer_type(uint8_t type, int version) {
  return type >= kFirstForeignType && (is_recent_redis_version(version) || version == kRdbNewestVersion);
}

// Skips the typed parts that a module has written, up to their end marker. Does not set
// RdbInput::unsupported.
bool rdb_skip_module_parts(RdbInput& in);
// Skips the value that follows the module id. `known_name`: only the encoding version is unknown.
bool rdb_skip_module_value(RdbInput& in, uint64_t id, bool known_name);
bool rdb_skip_array(RdbInput& in);
// Skips the data that follows kRdbKeyMetadata. Metadata that its module has declared dispensable does not
// count as unsupported.
bool rdb_skip_key_metadata(RdbInput& in);

// The start of a name, with escapes for the bytes that are not printable ASCII.
std::string printable_key(const std::string& key);
// The complete message for a module's data outside keys.
std::string rdb_module_aux_message(uint64_t module_id);
// The complete message for a key, on one line. `key` is nullptr if the name must stay hidden.
std::string rdb_unsupported_message(const std::string* key, uint64_t db, const std::string& unsupported);

}  // namespace kvasir
