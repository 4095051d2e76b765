// How a JSON write keeps its dialect in the replication log and the AOF.
//
// A logged write that needs it carries a mark: one lower-case letter in "JSON". Other servers ignore the case
// of a name, and the mark changes no offset, so a replica can add it to what it forwards. It needs no state,
// and so survives partial syncs, rewrites, slot migrations and imports. A write without a mark has the
// dialect of its source.
#pragma once

#include <algorithm>
#include <optional>
#include <string>

#include "base/strings/slice.h"
#include "state/module_dialects.h"
#include "state/requests/command.h"
#include "types/json/path.h"

namespace kvasir::json {

inline constexpr std::pair<std::string_view, Syntax> kMarks[] = {
    {"jSON.", Syntax::kRedis}, {"JsON.", Syntax::kValkey}, {"JSoN.", Syntax::kPlainValkey}};

inline std::optional<Syntax> mark_of(Slice name) {
  for (const auto& [prefix, syntax] : kMarks) {
    if (name.view().starts_with(prefix)) return syntax;
  }
  return std::nullopt;
}

inline std::string marked(Slice name, Syntax syntax) {
  const std::string_view prefix =
      std::ranges::find_if(kMarks, [&](const auto& m) { return m.second == syntax; })->first;
  return name.str().replace(0, prefix.size(), prefix);
}

inline bool can_be_marked(Slice name) {
  const Slice family = "json.";
  return name.size >= family.size && equals_nocase({name.data, family.size}, family);
}

// Finds the command of a logged write. A marked one has its declared name even if rename-command has changed
// that, so this must not be used for a client's request.
inline Command* find_logged(const CommandTable& table, Slice name) {
  Command* const found = table.find(name);
  if (found != nullptr || !mark_of(name)) return found;
  Command* const declared = table.find_declared(name);
  return declared == nullptr || declared->name.empty() ? nullptr : declared;
}

inline Syntax syntax_of_source(ModuleDialect dialect) {
  return dialect == ModuleDialect::kRedis ? Syntax::kRedis : Syntax::kPlainValkey;
}

// The name under which a replica logs its primary's command. Empty if it stays as it is.
inline std::string forwarded_name(const ModuleDialects& dialects, Slice name) {
  if (dialects.of_primary == ModuleDialect::kValkey && !dialects.marks_every_write) return {};
  if (!can_be_marked(name) || mark_of(name)) return {};
  return marked(name, syntax_of_source(dialects.of_primary));
}

}  // namespace kvasir::json
