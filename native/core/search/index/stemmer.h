// The English stemmer that is known as Porter2 (Martin Porter, 2002).
#pragma once

#include <string>

#include "base/slice.h"

namespace kvasir::search {

// `word` is in lower case.
std::string stem_of(Slice word);

}  // namespace kvasir::search
