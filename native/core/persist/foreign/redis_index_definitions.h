// Translates the indexes in an RDB file of Redis into the commands that create them.
#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "persist/rdb/rdb_module.h"

namespace kvasir {

// One item of a module's data.
struct ModulePart {
  RdbModulePart kind = RdbModulePart::kEnd;
  uint64_t number = 0;
  double real = 0;
  std::string text;
};

struct ForeignIndex {
  uint64_t db = 0;
  std::string name;
  // FT.CREATE, and an FT.ALIASADD for each alias. They may have options that the search commands refuse.
  // Empty if no command can express the index.
  std::vector<std::vector<std::string>> commands;
};

// Empty unless the encoding version is known and the parts have exactly its layout.
std::optional<std::vector<ForeignIndex>> translate_redis_indexes(std::span<const ModulePart> parts,
                                                                 unsigned version);

// An argument of a command.
std::string number_argument(double x);

}  // namespace kvasir
