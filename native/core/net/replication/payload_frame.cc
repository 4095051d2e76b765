#include "net/replication/payload_frame.h"

#include <algorithm>
#include <cstring>

namespace kvasir {

PayloadFrame::Part PayloadFrame::next(Slice bytes) {
  Part part;
  if (ended_) return part;
  if (mark_.empty()) {
    part.payload = static_cast<size_t>(std::min<uint64_t>(bytes.size, left_));
    left_ -= part.payload;
    part.ended = ended_ = left_ == 0;
    return part;
  }
  const void* at = memmem(bytes.data, bytes.size, mark_.data(), mark_.size());
  if (at != nullptr) {
    part.payload = static_cast<size_t>(static_cast<const char*>(at) - bytes.data);
    part.skipped = mark_.size();
    part.ended = ended_ = true;
    return part;
  }
  // The last bytes may be the start of the mark.
  const size_t kept = mark_.size() - 1;
  part.payload = bytes.size > kept ? bytes.size - kept : 0;
  return part;
}

}  // namespace kvasir
