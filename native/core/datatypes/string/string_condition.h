// Conditions on a string's value or digest (IFEQ, IFNE, IFDEQ, IFDNE), for SET and DELEX.
#pragma once

#include "commands/expire_args.h"

namespace kvasir {

// Evaluates the comparison in `options` for e, which is nullptr for a missing key. False: an error was
// replied.
bool compare_string(const Call& call, const Entry* e, const SetOptions& options, bool* holds);

}  // namespace kvasir
