// Where a data set that a primary sends ends: after so many bytes, or in front of a mark of 40 bytes that
// were announced (docs/internals/replication-protocol.md). The bytes after it are the replication log.
#pragma once

#include <cstdint>
#include <string>

#include "base/slice.h"

namespace kvasir {

class PayloadFrame {
 public:
  static constexpr size_t kMarkBytes = 40;

  // mark: empty, or of kMarkBytes; then the length does not matter.
  PayloadFrame(uint64_t length, std::string mark) : left_(length), mark_(std::move(mark)) {}

  // What the next bytes are, of which more may follow: first `payload` bytes of the data set, then `skipped`
  // of a mark. Those after these have to be given again with what follows them; if there are none such, no
  // more can be told yet.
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
