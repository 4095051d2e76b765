// Predicts the memory that the edits of one command take, so that it can be refused before the first.
#pragma once

#include <functional>

#include "types/json/selection.h"

namespace kvasir::json {

// What an edit adds at one match.
struct Addition {
  size_t packed_bytes = 0;  // more than kMaxPackedBytes for a big value
  size_t memory_bytes = 0;
  size_t children = 0;  // of the match

  // The value as a new element, or as a new member with a name of this length.
  static Addition element(Value v);
  static Addition member(size_t name_bytes, Value v);
  static Addition merging(Value patch, Value target);
  static Addition bytes(size_t n) { return {n, n + n / 4 + (n == 0 ? 0 : 16)}; }

  Addition& operator+=(const Addition& other);
  // An element() that takes the place of `old`.
  [[nodiscard]] Addition replacing(Value old) const;
};

// Takes a position in matches().
using AdditionAt = std::function<Addition(size_t)>;

// An estimate from above. Unless it must be `close`, a rough one serves if that is at most `room`.
size_t predict_memory(Value root, const Selection& selection, const AdditionAt& addition, size_t room,
                      bool close);

}  // namespace kvasir::json
