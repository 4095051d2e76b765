// The search indexes in an RDB file of Redis or Valkey. Each is translated into commands, or else named so
// that its owner can create it again.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "persist/rdb/rdb_io.h"

namespace kvasir {

struct ModuleAux {
  bool read = false;                     // it is search's
  bool supported = false;                // and holds nothing but indexes
  std::vector<std::string> notices;      // for the user, each on one line
  std::vector<std::string> definitions;  // values of search::kDefinitionField
};

// Reads the parts of a module's data outside keys, up to their end marker. Of another module's it reads
// nothing. Returns false if the input is damaged or ends early.
bool rdb_read_module_aux(RdbInput& in, uint64_t module_id, ModuleAux* out);

}  // namespace kvasir
