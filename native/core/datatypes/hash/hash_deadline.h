// Argument handling that HEXPIRE and HSETEX share.
#pragma once

#include "datatypes/hash/hash_value.h"

namespace kvasir {

// Redis accepts options after the field list and propagates them there. For such a command from a primary or
// an AOF, runs the handler again with the options moved before FIELDS and returns true. Each field has
// `words` arguments.
bool rerun_with_options_first(const Call& call, int words);

}  // namespace kvasir
