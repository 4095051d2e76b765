#include "commands/float_args.h"

#include <cctype>
#include <cerrno>
#include <cmath>
#include <cstdlib>
#include <string>

#include "commands/module_dialect.h"

namespace kvasir {

bool parse_as_strtod(Slice text, double* out) {
  const std::string terminated = text.str();
  char* end = nullptr;
  errno = 0;
  *out = strtod(terminated.c_str(), &end);
  return end == terminated.c_str() + terminated.size() && !std::isnan(*out);
}

bool parse_unportable_float(const Call& call, Slice text, double* out) {
  if (text.empty() || !parse_as_strtod(text, out)) return false;
  const bool is_out_of_range = errno == ERANGE && (*out == 0 || std::isinf(*out));
  return is_replayed(call) || (!is_out_of_range && isspace(static_cast<unsigned char>(text[0])) == 0);
}

}  // namespace kvasir
