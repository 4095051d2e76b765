// Finds the end of the RDB payload that a primary sends: either after an announced length, or at an announced
// 40-byte EOF mark (docs/internals/replication-protocol.md). The replication log follows the payload.
#pragma once

#include <cstdint>
#include <string>

#include "base/strings/slice.h"

namespace kvasir {

class PayloadFrame {
 public:
  static constexpr size_t kMarkBytes = 40;

  // `mark` is empty or kMarkBytes long. With a mark, `length` is ignored.
  PayloadFrame(uint64_t length, std::string mark) : left_(length), mark_(std::move(mark)) {}

  // How next() splits its input: `payload` bytes of RDB data, then `skipped` bytes of EOF mark. The caller
  // must pass the remainder again, together with later input. If both are 0 and the frame has not ended, more
  // input is needed.
  struct Part {
    size_t payload = 0;
    size_t skipped = 0;
    bool ended = false;
  };
  [[nodiscard]] Part next(Slice bytes);
  [[nodiscard]] bool ended() const { return ended_; }

 private:
  uint64_t left_;
  std::string mark_;
  bool ended_ = false;
};

}  // namespace kvasir
