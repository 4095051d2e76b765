// An error reply as the log may show it.
#pragma once

#include <string>
#include <string_view>

namespace kvasir {

// An error quotes the keys and arguments that it names, apart from JSON paths. With hide_user_data, it is cut
// at the first of them. The name of an unknown command stays, because it tells which feature is missing.
inline std::string loggable_error(std::string_view error, bool hide_user_data) {
  if (!hide_user_data) return std::string(error);
  const size_t cut =
      error.starts_with("ERR unknown command '") ? error.find(", with args") : error.find_first_of("'\"`$");
  if (cut == std::string_view::npos) return std::string(error);
  return std::string(error.substr(0, cut)) + (error[cut] == ',' ? ", " : "") + "*redacted*";
}

}  // namespace kvasir
