// Valkey 9.1.3 has changed the results of two writes, and replicates both as they were sent: ZINTERSTORE with
// a term of 0 times infinity, and ZRANGESTORE with a negative offset. A replay must give the result that its
// source got. Kvasir itself logs that result instead of the command. Redis has the old ZINTERSTORE and the
// new ZRANGESTORE.
//
// The source's version is the one in its last RDB. A replica marks the commands that its primary has fixed in
// its own log, by the case of their names (as in json_marks.h).
#pragma once

#include <string>

#include "state/core.h"

namespace kvasir {

// Whether this version of Valkey has the fixes of 9.1.3.
bool has_recent_fixes(const char* version);

// Whether the call repeats a write of a server without the fix of that command.
bool replays_unfixed_source(const Call& call);

// The name under which a replica logs a command that its primary has fixed. Empty for any other command.
std::string marked_as_fixed(const ModuleDialects& sources, Slice name);

}  // namespace kvasir
