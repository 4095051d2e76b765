// How near each other the words of a query are in a document.
//
// Positions count the words that are not stop words. They run on from one text field to the next, in the
// order of the schema, and skip 100 between two values of a field.
#pragma once

#include "search/query/matcher.h"

namespace kvasir::search {

// Whether the document has a word of each part, near enough to each other.
bool are_near(const Index& index, const Document& document, std::span<Matcher* const> parts,
              const Proximity& proximity, Work& work);

// The Euclidean norm of the least distances between consecutive parts, rounded down; at least 1.
double spread_of(const Index& index, const Document& document, std::span<Matcher* const> parts, Work& work);

}  // namespace kvasir::search
