// Helpers for the tests and fuzzers of JSON values.
#pragma once

#include <string>

#include "types/json/parser.h"
#include "types/json/writer.h"

namespace kvasir::test {

inline std::string json_text(json::Value v) {
  json::Writer out;
  out.value(v);
  return out.text().str();
}

// Aborts unless text_size() matches the serialized text, and that text parses back to the same value.
inline void check_json_round_trip(json::Value v) {
  const std::string text = json_text(v);
  CHECK(text.size() == json::text_size(v));
  const json::Parsed again = json::parse_text(text, json::kMaxDepth);
  CHECK(again.status == json::Parsed::Status::kOk && again.depth == json::nesting(v));
  CHECK(json::equal(v, again.value.value()) && json_text(again.value.value()) == text);
}

}  // namespace kvasir::test
