#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "base/compression/dictionary.h"

namespace kvasir {

// A database's current dictionary, and when to try for a better one. It follows the keys through swaps and
// flushes.
struct DatabaseDictionary {
  static constexpr size_t kBytesBeforeFirstAttempt = size_t{4} << 20;

  std::unique_ptr<DictionaryEncoder> encoder;             // may be nullptr
  size_t bytes_until_attempt = kBytesBeforeFirstAttempt;  // of eligible writes
  uint64_t rests_until_us = 0;
  // How far the strings that are older than the first dictionary have been compressed with it.
  struct Position {
    int slot;
    uint64_t cursor;
  };
  std::optional<Position> recompression;
};

}  // namespace kvasir
