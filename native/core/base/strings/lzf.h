// LZF, the compression of RDB strings and of the inner nodes of compressed lists.
//
//   000lllll  l+1 bytes that follow as they are
//   lllooooo oooooooo           l+2 bytes (l 1..6) from o+1 bytes back
//   111ooooo llllllll oooooooo  l+9 bytes from o+1 bytes back
//
// The format is Marc Lehmann's (LibLZF). The compressor is greedy LZ77 (Ziv and Lempel, 1977) with one
// candidate per position. A match never refers to the first byte and is not extended over the last two, so
// that short values usually give the same DUMP payload as in Valkey.
#pragma once

#include <cstddef>

#include "base/strings/slice.h"

namespace kvasir {

// Compresses into out. Returns the number of bytes written, or 0 if they would exceed `room`.
size_t lzf_compress(Slice in, char* out, size_t room);

// Decompresses at most `size` bytes. Returns their number, or 0 if `in` is invalid or expands to more. It may
// overwrite all `size` bytes.
size_t lzf_decompress(Slice in, char* out, size_t size);

}  // namespace kvasir
