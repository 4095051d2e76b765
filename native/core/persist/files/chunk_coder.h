// Turns chunks into the bytes of a file: encodes and compresses their strings and keeps the CRC-64. Its
// memory does not depend on the length of a string.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "persist/files/chunk.h"

namespace kvasir {

class ChunkCoder {
 public:
  // Takes the next bytes of the file. Returns false, with errno set, on failure.
  using Write = std::function<bool(Slice)>;

  // compress: rdbcompression. checksum: rdbchecksum; without it the checksum that is written is 0.
  ChunkCoder(bool compress, bool checksum, Write write)
      : compress_(compress), checksum_(checksum), write_(std::move(write)) {}
  // Returns false, with errno set, if the chunk could not be read or written.
  [[nodiscard]] bool code(Chunk& chunk);

 private:
  class Blocks;
  bool code_string(Blocks string);
  bool copy(Blocks& string);
  Slice compress(Slice block);
  bool append(Slice bytes);
  bool flush();
  bool write(Slice bytes);

  const bool compress_, checksum_;
  const Write write_;
  uint64_t crc_ = 0;
  std::string out_, block_, packed_;
};

}  // namespace kvasir
