// Writes JSON text.
#pragma once

#include <algorithm>

#include "resp/reply.h"
#include "types/json/buffer.h"
#include "types/json/value.h"

namespace kvasir::json {

struct Layout {
  Slice indent, newline, space;
};

// Writes values. To write a container that is not a Value, call open(), then item() or member() before each
// child, then close().
class Writer {
 public:
  // Writing stops soon after the text exceeds `max_bytes`, or the limit of the reply that it is meant for.
  explicit Writer(const Layout& layout = {}, size_t max_bytes = SIZE_MAX, Reply* reply = nullptr)
      : layout_(layout),
        compact_(layout.indent.empty() && layout.newline.empty() && layout.space.empty()),
        max_bytes_(max_bytes),
        reply_(reply),
        granted_(reply != nullptr && reply->muted ? 0 : std::min(max_bytes, kChargeStep)) {}

  [[nodiscard]] Slice text() const { return out_.slice(); }
  // As Buffer::seal().
  const StrBuf* seal() { return out_.seal(); }
  [[nodiscard]] bool overflowed() const { return out_.size() > granted_ && !extend(); }

  void value(Value v);
  void open(char bracket);
  void item();
  void member(Slice name);
  void close(char bracket);

 private:
  static constexpr size_t kChargeStep = 256 << 10;

  // Charges the text, and returns whether it may grow further.
  bool extend() const;
  void write_compact(Value v);
  void write_string(Value v);
  void write_escaped(Slice bytes);
  void break_line();

  const Layout layout_;
  const bool compact_;
  const size_t max_bytes_;
  Reply* const reply_;
  mutable size_t granted_;
  size_t level_ = 0;
  bool empty_ = true;  // the open container has no child yet
  Buffer out_;
};

}  // namespace kvasir::json
