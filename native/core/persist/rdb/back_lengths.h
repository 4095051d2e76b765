// A listpack element ends in its own length (types/listpack.h). The lengths 2^14 - 1, 2^21 - 1 and 2^28 - 1
// have two spellings, and most servers read only their own:
//
//   16383   long   00 FF FF   Kvasir, and Valkey before 9.1
//           short  7F FF      Valkey 9.1.0 to 9.1.2, and Redis 8.8
//
// Later versions of Valkey write the long one and read both. Listpacks in memory always have the long one.
#pragma once

#include <cstdint>
#include <string>

#include "base/strings/slice.h"

namespace kvasir {

enum class BackLength : uint8_t { kLong, kShort };

// No listpack of up to this size has such an element.
inline constexpr size_t kLeastAmbiguousLength = 16383;

// Returns whether the listpack has an element of such a length. If one is not spelled as wanted, *image is
// changed to a respelled copy in *storage, which may hold the original. The input is untrusted, and an
// invalid listpack stays invalid.
bool respell_back_lengths(Slice* image, BackLength wanted, std::string* storage);

}  // namespace kvasir
