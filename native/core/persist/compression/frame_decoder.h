// Decodes one LZ4 or Zstandard frame, block by block. The input is untrusted: memory is bounded by the
// frame's window and block size, and every checksum that the frame has is verified. Dictionaries are refused.
#pragma once

#include <cstdint>
#include <cstring>
#include <memory>
#include <optional>
#include <vector>

#include "persist/rdb/rdb_io.h"

namespace kvasir {

class FrameDecoder {
 public:
  virtual ~FrameDecoder() = default;

  // Decodes the next block, which may be empty. *out is valid until the next call. Returns false if `in` ends
  // or is damaged; in.refused() tells which. Precondition: !done(), and no call has failed.
  bool next(RdbInput& in, Slice* out);
  // The frame has ended, and nothing after it has been consumed.
  [[nodiscard]] bool done() const { return done_; }
  // Valid after the first block.
  [[nodiscard]] bool has_checksum() const { return has_checksum_; }

 protected:
  virtual bool read_header(RdbInput& in) = 0;
  // Calls begin_block() and fills the block. Sets done_ after the frame's last byte.
  virtual bool read_block(RdbInput& in) = 0;

  // Reads a little-endian integer of at most 8 bytes.
  static bool read_le(RdbInput& in, size_t bytes, uint64_t* value);
  // Makes room for `max_bytes` of output, and keeps at least the last `window` bytes of earlier output before
  // it.
  void begin_block(size_t window, size_t max_bytes);
  [[nodiscard]] Slice block() const { return {output_.data() + block_, size_ - block_}; }
  // These two return false if the block would get too long, or if the match starts outside the window.
  bool append(const char* bytes, size_t n) {
    if (n > limit_ - size_) return false;
    memcpy(output_.data() + size_, bytes, n);
    size_ += n;
    return true;
  }
  bool append_match(size_t distance, size_t n);

  bool done_ = false;
  bool has_checksum_ = false;
  std::optional<uint64_t> content_size_;  // if the header declares it

 private:
  bool started_ = false;
  uint64_t total_ = 0;
  // Earlier output, then the current block in [block_, size_), which may grow to limit_.
  std::vector<char> output_;
  size_t window_ = 0, block_ = 0, size_ = 0, limit_ = 0;
};

std::unique_ptr<FrameDecoder> make_lz4_decoder();
std::unique_ptr<FrameDecoder> make_zstd_decoder();

}  // namespace kvasir
