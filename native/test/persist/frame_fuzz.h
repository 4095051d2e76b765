// Fuzzes a frame decoder: any input is decoded or rejected within bounds, and no proper prefix of a complete
// frame is complete.
//
// frame_length() returns the frame's length, or 0 if it is invalid or too large to decode quickly.
#pragma once

#include <cstdlib>

#include "base/hashing/xxhash.h"
#include "persist/compression/frame_decoder.h"

namespace kvasir::test {

inline size_t frame_length(FrameDecoder& decoder, Slice bytes) {
  constexpr size_t kMaxContent = 8 << 20, kMaxBlocks = 4096;
  RdbInput in(bytes);
  Xxh64 content;
  for (size_t total = 0, blocks = 0; !decoder.done(); blocks++) {
    Slice block;
    if (total > kMaxContent || blocks > kMaxBlocks || !decoder.next(in, &block)) return 0;
    content.update(block);
    total += block.size;
  }
  return bytes.size - in.left();
}

inline void fuzz_frame(std::unique_ptr<FrameDecoder> (&make)(), const uint8_t* data, size_t size) {
  const char* const bytes = reinterpret_cast<const char*>(data);
  const size_t length = frame_length(*make(), {bytes, size});
  if (length > 0 && frame_length(*make(), {bytes, length - 1}) != 0) abort();
}

}  // namespace kvasir::test
