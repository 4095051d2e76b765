// Matchers for words, phrases and tags.
#pragma once

#include <span>

#include "search/query/matcher.h"

namespace kvasir::search {

// For a clause of kind kWord, kPhrase or kTags.
std::unique_ptr<Matcher> make_term_matcher(const Clause& clause, const Index& index, Work& work);

// Whether one value of one text field has a word of each part, near enough to each other.
bool are_near(const Index& index, const Document& document, std::span<Matcher* const> parts,
              const Proximity& proximity, Work& work);

}  // namespace kvasir::search
