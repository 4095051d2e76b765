// Reads JSON text (RFC 8259) and CBOR (RFC 8949).
#pragma once

#include <optional>
#include <string>

#include "types/json/builder.h"

namespace kvasir::json {

struct Parsed {
  enum class Status : uint8_t {
    kOk,
    kInvalid,
    kTooDeep,
    kTooLarge,     // for Allowance::text_bytes
    kOutOfMemory,  // for Allowance::memory_bytes
    kOutOfRange,   // a number, for TextOptions::array_width
  };

  Owned value;
  Status status = Status::kOk;
  size_t offset = 0;  // of the error
  size_t depth = 0;   // nesting() of the value, counting members that a duplicate replaced
};

struct TextOptions {
  Allowance allowance = {};
  // Stores numbers as Redis would print them, not as they are written.
  bool as_redis = false;
  // With as_redis: the numbers with which an array begins become floats of this width.
  std::optional<FloatWidth> array_width = {};
};

// Bytes that are not UTF-8 are kept as they are. Preconditions: max_depth <= kMaxDepth, and the input has at
// most kMaxTextBytes.
Parsed parse_text(Slice text, size_t max_depth, const TextOptions& options = {});
// Accepts the items that have a JSON form, and typed arrays (RFC 8746).
Parsed parse_cbor(Slice bytes, size_t max_depth, const Allowance& allowance = {});
// The result of a parser that has stopped at `offset`, after reading a `complete` value or not.
Parsed finish_parsing(Builder& builder, bool complete, size_t offset, size_t depth, size_t max_depth);

// Decodes the escape sequence whose backslash is at *at, and moves *at past it.
bool decode_escape(const char** at, const char* end, std::string* out);

}  // namespace kvasir::json
