// INFO errorstats: how often each error code was replied.
//
// The server's own error codes are a small fixed set, but scripts and functions can invent any number. Once
// there are kMaxCodes codes, new custom codes share one counter, so that a script cannot exhaust memory.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "base/slice.h"

namespace kvasir {

class ErrorStats {
 public:
  static constexpr size_t kMaxCodes = 128;
  static constexpr const char* kOverflow = "ERRORSTATS_OVERFLOW";

  void add(Slice code, uint64_t times, bool custom) {
    std::string key = code.str();
    // A code becomes part of an INFO field name, and a script can choose it, so unsafe characters are
    // replaced.
    for (char& c : key) {
      if (static_cast<unsigned char>(c) <= ' ' || c == '\x7f' || c == ':' || c == '#') c = '_';
    }
    if (custom && counts_.size() >= kMaxCodes && !counts_.contains(key)) key = kOverflow;
    counts_[key] += times;
  }
  // Sorted bytewise by code.
  [[nodiscard]] const std::map<std::string, uint64_t>& counts() const { return counts_; }

 private:
  std::map<std::string, uint64_t> counts_;
};

}  // namespace kvasir
