#include "net/routing/relay_header.h"

#include <algorithm>
#include <charconv>

namespace kvasir {

namespace {

constexpr std::string_view kHeaderStart = "*db ", kHeaderEnd = "\r\n";
constexpr size_t kMaxHeaderDigits = RelayHeader::kMaxBytes - kHeaderStart.size() - kHeaderEnd.size();

}  // namespace

std::string RelayHeader::encode(int database) {
  return std::string(kHeaderStart).append(std::to_string(database)).append(kHeaderEnd);
}

RelayHeader RelayHeader::parse(std::string_view input) {
  if (kHeaderStart.starts_with(input)) return {.kind = Kind::kIncomplete};
  if (!input.starts_with(kHeaderStart)) return {};
  input.remove_prefix(kHeaderStart.size());
  const size_t digits = std::min(input.find_first_not_of("0123456789"), input.size());
  if (digits == 0 || digits > kMaxHeaderDigits) return {};
  const std::string_view rest = input.substr(digits);
  if (!rest.starts_with(kHeaderEnd))
    return {.kind = kHeaderEnd.starts_with(rest) ? Kind::kIncomplete : Kind::kAbsent};
  RelayHeader header{.kind = Kind::kComplete, .bytes = kHeaderStart.size() + digits + kHeaderEnd.size()};
  std::from_chars(input.begin(), input.begin() + digits, header.database);
  return header;
}

}  // namespace kvasir
