// The commands of Redis's search that are left out. They stay unknown commands, but their error says why.
#pragma once

#include <string_view>
#include <utility>

#include "base/strings/slice.h"

namespace kvasir::search {

// nullptr for any other name.
inline const char* unsupported_feature_of(Slice command) {
  constexpr std::pair<std::string_view, const char*> kByPrefix[] = {{"FT.SUG", "suggestions"},
                                                                    {"FT.SYN", "synonyms"},
                                                                    {"FT.SPELLCHECK", "spell checking"},
                                                                    {"FT.DICT", "spelling dictionaries"},
                                                                    {"FT.PROFILE", "profiling"}};
  for (const auto& [prefix, feature] : kByPrefix) {
    if (equals_nocase(command.view().substr(0, prefix.size()), prefix)) return feature;
  }
  return nullptr;
}

}  // namespace kvasir::search
