// Valkey 9.1.3 has changed the results of two writes, and replicates both as they were sent: ZINTERSTORE with
// a term of 0 times infinity, and ZRANGESTORE with a negative offset. A replay must give the result that its
// source got. Kvasir itself logs that result instead of the command.
//
// The source's version is the one in its last RDB. A replica of a fixed version marks these commands in its
// own log, by the case of their names (as in json_marks.h).
#pragma once

#include <string>

#include "state/core.h"

namespace kvasir {

// Whether this version of Valkey has the fixes of 9.1.3.
bool has_recent_fixes(const char* version);

// Whether the call repeats a write of a server without those fixes.
bool replays_unfixed_source(const Call& call);

// The name under which a replica of a fixed version logs its primary's command. Empty if it stays as it is.
std::string marked_as_fixed(Slice name);

}  // namespace kvasir
