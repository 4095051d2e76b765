#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "base/compression/dictionary.h"
#include "keyspace/compression/recompression.h"

namespace kvasir {

// A database's current dictionary, when to try for a better one, and the work on its older strings. It
// follows the keys through swaps and flushes.
struct DatabaseDictionary {
  static constexpr size_t kBytesBeforeFirstAttempt = size_t{4} << 20;

  std::unique_ptr<DictionaryEncoder> encoder;             // may be nullptr
  size_t bytes_until_attempt = kBytesBeforeFirstAttempt;  // of eligible writes
  uint64_t rests_until_us = 0;
  // Eligible writes since the dictionary was last compared with one that is made of the whole database.
  size_t unreviewed_bytes = 0;
  size_t deferred_bytes = 0;  // of writes that stayed plain; they count as eligible once they are compressed
  bool is_review_due = false;
  std::optional<Recompression> recompression;
};

}  // namespace kvasir
