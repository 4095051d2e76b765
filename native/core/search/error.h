// Search commands report an error by throwing. Every handler, and the body of every sliced query, catches it.
#pragma once

#include <algorithm>
#include <string>
#include <utility>

#include "base/strings/slice.h"

namespace kvasir::search {

// Clients of Redis compare with these texts.
inline constexpr const char* kUnknownIndexToDrop = "Unknown Index name";
inline constexpr const char* kUnknownIndex = "Unknown index name";
inline constexpr const char* kNoFieldsError = "Fields arguments are missing";

struct Error {
  std::string reply;
};

[[noreturn]] inline void fail(std::string reply) { throw Error{std::move(reply)}; }

// The start of a client's text, to be quoted in an error.
inline std::string excerpt(Slice text) { return {text.data, std::min<size_t>(text.size, 128)}; }

// For a feature of Redis's search that is not built.
[[noreturn]] inline void fail_unsupported(Slice feature) { fail(excerpt(feature) + " is not supported"); }

}  // namespace kvasir::search
