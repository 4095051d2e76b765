// The part of a client's output that waits for a commit (engine/replication/held_replies.h). A position
// counts the bytes of output since the client connected.
#pragma once

#include <cstdint>
#include <vector>

namespace kvasir {

struct HeldOutput {
  struct Part {
    uint64_t begin;    // its position; it ends where the next part begins
    int64_t offset;    // the replication offset that must be committed
    uint64_t held_us;  // monotonic
  };
  std::vector<Part> parts;
  uint64_t examined = 0;  // the position up to which output is held or released
};

}  // namespace kvasir
