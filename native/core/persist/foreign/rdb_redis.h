// The records and value types of Redis's RDB versions that no type codec reads. See
// docs/internals/formats.md. The functions that read return false if the input is damaged or ends early.
#pragma once

#include <cstdint>
#include <string>

#include "persist/rdb/rdb_object.h"

namespace kvasir {

// Opcodes. In Valkey's versions these numbers have other meanings.
inline constexpr uint8_t kRdbKeyNoEvict = 241, kRdbHashTemplate = 242, kRdbKeyMetadata = 243;

// Redis Enterprise has two more, each with one number: a hint for a key on flash, and a slot.
constexpr bool is_enterprise_opcode(uint8_t code) { return code == 107 || code == 121; }

[[nodiscard]] bool is_redis_opcode(uint8_t code, int version);
// Reads the operands of an opcode for which is_redis_opcode() holds. A record that describes the next key may
// set RdbInput::unsupported.
bool rdb_read_redis_record(RdbInput& in, uint8_t code);

[[nodiscard]] bool is_translated_redis_type(uint8_t type, int version);
// Precondition: is_translated_redis_type(). Rewrites the value as a plain hash or set, or skips it and sets
// RdbInput::unsupported.
bool rdb_translate_redis_value(RdbInput& in, uint8_t type, RdbType* plain_type, std::string* plain);

}  // namespace kvasir
