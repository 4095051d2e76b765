// Values as RDB objects: the bytes after the type byte in an RDB file or a DUMP payload.
#pragma once

#include <cstdint>

#include "keyspace/entry.h"
#include "persist/rdb/rdb_io.h"

namespace kvasir {

// RDB_TYPE_*. Those marked "old" are read but no longer written.
enum class RdbType : uint8_t {
  kString = 0,
  kList = 1,  // old
  kSet = 2,
  kZset = 3,  // old
  kHash = 4,
  kZset2 = 5,
  kModule = 7,
  kHashZipmap = 9,    // old
  kListZiplist = 10,  // old
  kSetIntset = 11,
  kZsetZiplist = 12,      // old
  kHashZiplist = 13,      // old
  kListQuicklist = 14,    // old
  kStreamListpacks = 15,  // old
  kHashListpack = 16,
  kZsetListpack = 17,
  kListQuicklist2 = 18,
  kStreamListpacks2 = 19,  // old
  kSetListpack = 20,
  kStreamListpacks3 = 21,
  kHash2 = 22,
  kPathHash = 23,
  // The types below occur only in Redis's RDB versions.
  kRedisHashPreRelease = 22,
  kRedisHashListpackPreRelease = 23,
  kRedisHash = 24,
  kRedisHashListpack = 25,
  kRedisStream4 = 26,
  kRedisStream5 = 27,
  // Kvasir's own, in Valkey's RDB versions. The number is far from those that Valkey will assign next.
  kExtendedStream = 127,
};
// From here on, the meaning of a type depends on the product that wrote it.
inline constexpr uint8_t kFirstForeignType = 22;

// Whether rdb_load_value() can parse the type, if only to report it as unsupported.
[[nodiscard]] bool rdb_type_known(uint8_t type, int version);
// The type's name in check-rdb output.
[[nodiscard]] const char* rdb_type_name(uint8_t type, int version);
[[nodiscard]] RdbType rdb_type_of(const Entry& e);
// Returns `version`, or a later RDB version if the type needs one.
[[nodiscard]] uint16_t rdb_version_for(Type type, uint16_t version);
void rdb_save_value(RdbWriter& out, const Entry& e);

enum class RdbLoaded : uint8_t {
  kOk,
  kCorrupt,
  kEmpty,        // a collection without elements: not a value
  kUnsupported,  // RdbInput::unsupported says why; the value was skipped if rdb_type_known()
};
// Reads a value of the given RDB type and creates an entry with `key` and `expire_ms`.
RdbLoaded rdb_load_value(RdbInput& in, uint8_t type, Slice key, int64_t expire_ms,
                         const EncodingLimits& limits, Entry** out);

}  // namespace kvasir
