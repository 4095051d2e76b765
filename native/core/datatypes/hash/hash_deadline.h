// Setting and removing field deadlines. Shared by HEXPIRE, HPERSIST and HGETEX.
#pragma once

#include "datatypes/hash/hash_value.h"

namespace kvasir {

// The values are HEXPIRE's reply codes.
enum class FieldExpireResult : int8_t { kAbsent = -2, kConditionFailed = 0, kDeadlineSet = 1, kExpired = 2 };
// Sets a field's deadline, or deletes the field if the deadline has passed. `conditions`: see
// condition_holds().
FieldExpireResult set_field_deadline(HashWriter& hash, Slice field, int64_t deadline, uint32_t conditions);

// The values are HPERSIST's reply codes.
enum class FieldPersisted : int8_t { kAbsent = -2, kNoDeadline = -1, kPersisted = 1 };
FieldPersisted persist_field(HashWriter& hash, Slice field);

// Redis accepts options after the field list and propagates them there. For such a command from a primary or
// an AOF, runs the handler again with the options moved before FIELDS and returns true. Each field has
// `words` arguments.
bool rerun_with_options_first(const Call& call, int words);

}  // namespace kvasir
