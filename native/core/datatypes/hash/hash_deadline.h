// Giving fields deadlines and taking them away: what HEXPIRE, HPERSIST and HGETEX share.
#pragma once

#include "datatypes/hash/hash_value.h"

namespace kvasir {

// As HEXPIRE replies it.
enum class FieldDated : int8_t { kAbsent = -2, kConditionFailed = 0, kDated = 1, kExpired = 2 };
// Gives a field a deadline, or removes it if that is past. `conditions`: see condition_holds().
FieldDated date_field(HashWriter& hash, Slice field, int64_t deadline, uint32_t conditions);

// As HPERSIST replies it.
enum class FieldPersisted : int8_t { kAbsent = -2, kNoDeadline = -1, kPersisted = 1 };
FieldPersisted persist_field(HashWriter& hash, Slice field);

// Redis accepts options after the field list and propagates them there. For such a command from a primary or
// an AOF, runs the handler again with the options moved before FIELDS and returns true. Each field has
// `words` arguments.
bool rerun_with_options_first(const Call& call, int words);

}  // namespace kvasir
