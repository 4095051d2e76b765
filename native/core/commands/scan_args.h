// The arguments of SCAN, HSCAN, SSCAN and ZSCAN.
#pragma once

#include <cstdint>

#include "state/core.h"

namespace kvasir {

enum class ScanOf : uint8_t { kKeys, kCluster, kHash, kSet, kZset };

struct ScanOptions {
  uint64_t cursor = 0;
  int64_t count = 10;
  Slice pattern;          // valid only if `filtered`
  bool filtered = false;  // MATCH, with a pattern that does not match everything
  bool any_type = true;   // false: only keys of `type` match
  Type type = Type::kString;
  bool names_only = false;  // NOVALUES, NOSCORES
  int slot = -1;            // SLOT of CLUSTERSCAN; -1: not given
};

// Parses the cursor in argument `at`. Returns false after replying with an error. It is separate from the
// options because HSCAN, SSCAN and ZSCAN look up the key in between.
bool parse_scan_cursor(const Call& call, int at, ScanOptions* out);
// Reads the options in the arguments from `from` on. False: an error was replied.
bool parse_scan_options(const Call& call, ScanOf of, int from, ScanOptions* out);

// In cluster mode, the slot that all keys matching the pattern must be in, or -1 if there is no single one.
int pattern_slot(const Call& call, Slice pattern);

}  // namespace kvasir
