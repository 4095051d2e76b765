// The command line of kvasir-load.
#pragma once

#include <string>

#include "../addon/load/options.h"

namespace kvasir::load {

// Fills `out`; on a mistake returns false with the reason in `error`. "--help" gives false and an empty
// reason.
bool parse_options(int argc, char** argv, Options& out, std::string& error);

extern const char* const kUsage;

}  // namespace kvasir::load
