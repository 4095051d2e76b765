// INFO errorstats: how often each error code was replied.
//
// The server's own error codes are a small fixed set, but scripts and functions can invent any number. Once
// there are kMaxCodes codes, new custom codes share one counter, so that a script cannot exhaust memory.
// An error that starts with a sentence or a name instead of a code counts as ERR.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "base/strings/slice.h"

namespace kvasir {

class ErrorStats {
 public:
  static constexpr size_t kMaxCodes = 128;
  // DEBUG ERROR and errors that are passed on from other servers can have any code too.
  static constexpr size_t kMaxOwnCodes = 3 * kMaxCodes;
  static constexpr const char* kOverflow = "ERRORSTATS_OVERFLOW";

  void add(Slice code, uint64_t times, bool custom) {
    std::string key = is_code(code, custom) ? code.str() : "ERR";
    // A code becomes part of an INFO field name, and a script can choose it, so unsafe characters are
    // replaced.
    for (char& c : key) {
      if (static_cast<unsigned char>(c) <= ' ' || c == '\x7f' || c == ':' || c == '#') c = '_';
    }
    if (counts_.size() >= (custom ? kMaxCodes : kMaxOwnCodes) && !counts_.contains(key)) key = kOverflow;
    counts_[key] += times;
  }
  // Sorted bytewise by code.
  [[nodiscard]] const std::map<std::string, uint64_t>& counts() const { return counts_; }

 private:
  static bool is_code(Slice word, bool custom) {
    if (custom) return !word.view().ends_with(':');
    return !word.empty() && word[0] >= 'A' &&
           word.view().find_first_not_of("ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-") == std::string_view::npos;
  }

  std::map<std::string, uint64_t> counts_;
};

}  // namespace kvasir
