// The payload of FUNCTION DUMP, as other commands need it.
#pragma once

#include <string>
#include <vector>

#include "state/core.h"

namespace kvasir {

// The payload of FUNCTION DUMP: libraries as in an RDB file, then the same version and checksum.
std::string dump_libraries(const Core& core);
// Parses such a payload into the libraries' *sources. Returns an error message, or "" on success.
std::string undump_libraries(const Core& core, Slice payload, std::vector<std::string>* sources);

}  // namespace kvasir
