// The English stemmer that is known as Porter2 (Martin Porter, 2002).
#pragma once

#include <string>

#include "base/strings/slice.h"

namespace kvasir::search {

// Shorter and longer words are found only as they are written.
inline constexpr size_t kShortestStemmedWord = 4, kLongestStemmedWord = 256;

// `word` is in lower case.
std::string stem_of(Slice word);

}  // namespace kvasir::search
