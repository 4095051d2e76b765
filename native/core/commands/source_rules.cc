#include "commands/source_rules.h"

#include <algorithm>
#include <array>
#include <cstdio>

#include "commands/module_dialect.h"

namespace kvasir {

namespace {

constexpr std::string_view kFixedInRedis = "zRANGESTORE";
constexpr std::string_view kFixedNames[] = {"zINTERSTORE", kFixedInRedis};

bool is_fixed_in_redis(std::optional<ModuleDialect> source, Slice name) {
  return source == ModuleDialect::kRedis && equals_nocase(name, kFixedInRedis);
}

bool is_fixed_in_primary(const ModuleDialects& sources, Slice name) {
  return sources.primary_has_fixes || is_fixed_in_redis(sources.of_primary, name);
}

}  // namespace

bool has_recent_fixes(const char* version) {
  using Version = std::array<int, 3>;
  // The first release of each series with them. src/base/valkey-versions.ts has the same list.
  constexpr Version kFirstFixed[] = {{7, 2, 15}, {8, 0, 12}, {8, 1, 11}, {9, 0, 7}, {9, 1, 3}};
  Version v{};
  auto& [major, minor, patch] = v;
  if (sscanf(version, "%3d.%3d.%3d", &major, &minor, &patch) != 3) return false;  // NOLINT(cert-err34-c)
  for (const Version& first : kFirstFixed) {
    if (v[0] == first[0] && v[1] == first[1]) return v >= first;
  }
  return v > std::end(kFirstFixed)[-1];
}

bool replays_unfixed_source(const Call& call) {
  if (!is_replayed(call) || std::ranges::count(kFixedNames, call.arg(0).view()) > 0) return false;
  const ModuleDialects& sources = call.core.dialects;
  if (call.execution.origin == Origin::kPrimary) return !is_fixed_in_primary(sources, call.arg(0));
  if (call.execution.origin != Origin::kFile) return true;
  return !sources.file_has_fixes && !is_fixed_in_redis(sources.of_file, call.arg(0));
}

std::string marked_as_fixed(const ModuleDialects& sources, Slice name) {
  if (!is_fixed_in_primary(sources, name)) return {};
  for (const std::string_view marked : kFixedNames) {
    if (equals_nocase(name, marked)) return std::string(marked);
  }
  return {};
}

}  // namespace kvasir
