// Matchers for words, phrases and tags.
#pragma once

#include <span>

#include "search/query/matcher.h"

namespace kvasir::search {

// For a clause of kind kWord, kPhrase or kTags.
std::unique_ptr<Matcher> make_term_matcher(const Clause& clause, const Index& index, Work& work);

}  // namespace kvasir::search
