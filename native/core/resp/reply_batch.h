// Writes many short elements of a reply. Reply updates the arena, the output and its counters for each
// element, which costs more than encoding one. A batch collects the elements and passes them on together.
//
// The methods are those of Reply. Call flush() before using the Reply itself while the batch exists.
#pragma once

#include "resp/reply.h"

namespace kvasir {

class ReplyBatch {
 public:
  explicit ReplyBatch(Reply& reply) : reply_(reply) {}
  ~ReplyBatch() { flush(); }
  ReplyBatch(const ReplyBatch&) = delete;
  ReplyBatch& operator=(const ReplyBatch&) = delete;

  [[nodiscard]] uint8_t resp() const { return reply_.resp; }

  [[gnu::always_inline, gnu::flatten]] void bulk(Slice s) {
    if (s.size > kMaxText) [[unlikely]]
      return bulk(nullptr, s);
    char* const p = reserve();
    end_line(p + format_length_line(p, '$', s.size), s);
  }
  // `buf` may be null.
  [[gnu::noinline]] void bulk(const StrBuf* buf, Slice s) {
    flush();
    buf != nullptr ? reply_.bulk(buf, s) : reply_.bulk(s);
  }
  void bulk_integer(int64_t v) {
    char text[kInt64Chars];
    bulk({text, std::min(format_i64(text, v), sizeof text)});
  }
  void real(double v) {
    char digits[kDoubleChars];
    const Slice text(digits, std::min(format_double(digits, v), sizeof digits));
    if (resp() == 2) return bulk(text);
    char* const p = reserve();
    *p = ',';
    end_line(p + 1, text);
  }
  void array(int64_t n) {
    char* const p = reserve();
    end_ = p + format_length_line(p, '*', static_cast<uint64_t>(n));
  }

  [[gnu::noinline]] void flush() {
    if (end_ != bytes_) reply_.raw({bytes_, static_cast<size_t>(end_ - bytes_)});
    end_ = bytes_;
  }

 private:
  // Longer strings go to the Reply directly, to be copied only once.
  static constexpr size_t kMaxText = 256;
  static constexpr size_t kFlushBytes = 2048, kMaxFraming = kInt64Chars + 5;

  // Returns room for one element.
  [[gnu::always_inline]] char* reserve() {
    if (end_ > bytes_ + kFlushBytes) [[unlikely]]
      flush();
    return end_;
  }
  [[gnu::always_inline]] void end_line(char* p, Slice text) {
    copy_short(p, text.data, text.size);
    memcpy(p + text.size, "\r\n", 2);
    end_ = p + text.size + 2;
  }

  Reply& reply_;
  char bytes_[kFlushBytes + kMaxText + kMaxFraming];
  char* end_ = bytes_;
};

}  // namespace kvasir
