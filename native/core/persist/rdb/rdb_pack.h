// Validation of untrusted compact encodings, shared by sets, hashes and sorted sets.
#pragma once

#include <optional>

#include "persist/rdb/rdb_io.h"
#include "types/listpack.h"

namespace kvasir {

// Whether every `step`th element, starting with the first, is unique as a string, and the element count is a
// multiple of `step`. Step is 1 for sets, 2 for hashes and sorted sets.
[[nodiscard]] bool distinct(const ListpackView& lp, unsigned step);

// Whether a string that `in` has read is a valid listpack, after RdbInput::normalize_listpack().
[[nodiscard]] bool accept_listpack(RdbInput& in, Slice* image, std::string* scratch);

// Converts a ziplist to a listpack that the caller owns. Returns nothing if the ziplist is invalid.
std::optional<Listpack> listpack_of_ziplist(Slice ziplist);

}  // namespace kvasir
