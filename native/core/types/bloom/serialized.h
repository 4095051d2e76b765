// The byte strings that hold a chain of Bloom filters or a part of it. See docs/internals/formats.md.
#pragma once

#include <string>

#include "base/strings/strbuf.h"
#include "types/bloom/chain.h"

namespace kvasir::bloom {

// The size of a piece of BF.SCANDUMP.
inline constexpr size_t kChunkBytes = size_t{16} << 20;

// Valkey's bitmap string: one filter with the seed.
StrRef encode_bitmap(const Chain& chain, const Filter& filter);
// Appends the filter. If *chain is null, creates it from `recipe` and the string's seed.
Status decode_bitmap(Slice bitmap, uint64_t capacity, uint64_t items, Recipe recipe, uint64_t max_bytes,
                     std::unique_ptr<Chain>* chain);

// The argument of BF.LOAD: a whole chain of Valkey's scheme.
std::string encode_blob(const Chain& chain);
Status decode_blob(Slice blob, uint64_t max_bytes, std::unique_ptr<Chain>* chain);

// The first piece of BF.SCANDUMP: a chain of either scheme without its bits.
std::string encode_header(const Chain& chain);
Status decode_header(Slice header, uint64_t max_bytes, std::unique_ptr<Chain>* chain);

}  // namespace kvasir::bloom
