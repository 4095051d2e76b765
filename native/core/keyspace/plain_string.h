#pragma once

#include "keyspace/entry.h"

namespace kvasir {

// The bytes of a string entry, for a reader that leaves a compressed one as it is.
class PlainString {
 public:
  [[gnu::always_inline]] explicit PlainString(const Entry& e) {
    if (e.is_compressed()) [[unlikely]]
      copy_ = e.plain_copy();
    if (e.has_buffer()) buffer_ = copy_ ? copy_.get() : e.buffer();
    bytes_ = buffer_ != nullptr ? buffer_->slice() : e.string_value(digits_);
  }
  PlainString(const PlainString&) = delete;
  PlainString& operator=(const PlainString&) = delete;

  [[nodiscard]] Slice bytes() const { return bytes_; }
  // The buffer that holds them, or nullptr. It outlives this object only if it is retained or pinned.
  [[nodiscard]] const StrBuf* buffer() const { return buffer_; }

 private:
  StrRef copy_;
  const StrBuf* buffer_ = nullptr;
  Slice bytes_;
  char digits_[kInt64Chars + 4];
};

}  // namespace kvasir
