// The documents that are near a vector, nearest first. One with several vectors is as near as the nearest.
#pragma once

#include "search/query/matcher.h"

namespace kvasir::search {

// `candidates` is ascending; nullptr stands for all documents.
// Without candidates, the documents that `overlay` replaces are left out.
std::vector<vec::Neighbor> find_nearest(const Index& index, const VectorSearch& search, const Ids* candidates,
                                        Work& work, const Overlay* overlay = nullptr);
std::vector<vec::Neighbor> find_within_radius(const Index& index, const VectorSearch& search, Work& work);

}  // namespace kvasir::search
