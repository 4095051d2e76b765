#include "persist/compression/frame_decoder.h"

#include <algorithm>

#include "base/check.h"

namespace kvasir {

bool FrameDecoder::next(RdbInput& in, Slice* out) {
  CHECK(!done_);
  if (!started_ && !read_header(in)) return false;
  started_ = true;
  if (!read_block(in)) return false;
  *out = block();
  total_ += out->size;
  if (content_size_ && (done_ ? total_ != *content_size_ : total_ > *content_size_))
    return in.refuse("the content does not have the declared size");
  return true;
}

bool FrameDecoder::read_le(RdbInput& in, size_t bytes, uint64_t* value) {
  DCHECK(bytes <= sizeof *value);
  Slice raw;
  if (!in.bytes(bytes, &raw)) return false;
  *value = 0;
  memcpy(value, raw.data, bytes);
  return true;
}

void FrameDecoder::begin_block(size_t window, size_t max_bytes) {
  // Moving the window only when it has doubled copies each byte at most once.
  if (size_ > 2 * window) {
    memmove(output_.data(), output_.data() + size_ - window, window);
    size_ = window;
  }
  window_ = window;
  block_ = size_;
  limit_ = size_ + max_bytes;
  if (output_.size() <= limit_) output_.resize(limit_ + 1);
}

bool FrameDecoder::append_match(size_t distance, size_t n) {
  if (distance == 0 || distance > std::min(size_, window_ + size_ - block_) || n > limit_ - size_)
    return false;
  const char* const from = output_.data() + size_ - distance;
  // A match may overlap its own output. Each copy doubles the part that can be copied at once.
  for (size_t available = distance; n > 0; available *= 2) {
    const size_t piece = std::min(n, available);
    memcpy(output_.data() + size_, from, piece);
    size_ += piece;
    n -= piece;
  }
  return true;
}

}  // namespace kvasir
