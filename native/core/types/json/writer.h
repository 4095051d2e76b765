// Writes JSON text.
#pragma once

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
  // Writing stops soon after the text exceeds `max_bytes`.
  explicit Writer(const Layout& layout = {}, size_t max_bytes = SIZE_MAX)
      : layout_(layout),
        compact_(layout.indent.empty() && layout.newline.empty() && layout.space.empty()),
        max_bytes_(max_bytes) {}

  [[nodiscard]] Slice text() const { return out_.slice(); }
  [[nodiscard]] bool overflowed() const { return out_.size() > max_bytes_; }

  void value(Value v);
  void open(char bracket);
  void item();
  void member(Slice name);
  void close(char bracket);

 private:
  void write_compact(Value v);
  void write_string(Value v);
  void write_escaped(Slice bytes);
  void break_line();

  const Layout layout_;
  const bool compact_;
  const size_t max_bytes_;
  size_t level_ = 0;
  bool empty_ = true;  // the open container has no child yet
  Buffer out_;
};

}  // namespace kvasir::json
