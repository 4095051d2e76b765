// Whose rules the JSON and Bloom commands follow: those of Valkey's modules or those of Redis's.
#pragma once

#include <cstdint>
#include <optional>

namespace kvasir {

enum class ModuleDialect : uint8_t { kValkey, kRedis };

struct ModuleDialects {
  ModuleDialect chosen = ModuleDialect::kValkey;  // module-dialect
  ModuleDialect of_primary = ModuleDialect::kValkey;
  // Of the server that wrote the RDB that was loaded last. Empty for an AOF without an RDB base.
  std::optional<ModuleDialect> of_file;
  // The AOF may have a base that does not imply Valkey's dialect, so every logged JSON write must name its
  // own (datatypes/json/json_dialect.h).
  bool marks_every_write = false;
  // Whether those two servers have the fixes of Valkey 9.1.3 (commands/source_rules.h).
  bool primary_has_fixes = false, file_has_fixes = false;
};

}  // namespace kvasir
