#include "types/json/writer.h"

#include "base/math/numbers.h"

namespace kvasir::json {

bool Writer::extend() const {
  const size_t size = out_.size();
  if (size > max_bytes_ || (reply_ != nullptr && (reply_->muted || !reply_->charge(size)))) return false;
  granted_ = size + std::min(kChargeStep, max_bytes_ - size);
  return true;
}

void Writer::value(Value v) {
  if (overflowed()) return;
  if (compact_ || !v.is_container()) return write_compact(v);
  open(v.is_object() ? '{' : '[');
  for (Children c(v); !overflowed() && c.next();) {
    c.name ? member(c.name.text()) : item();
    value(c.value);
  }
  close(v.is_object() ? '}' : ']');
}

void Writer::open(char bracket) {
  out_.put(bracket);
  level_++;
  empty_ = true;
}

void Writer::item() {
  if (!empty_) out_.put(',');
  empty_ = false;
  break_line();
}

void Writer::member(Slice name) {
  item();
  if (overflowed()) return;
  write_escaped(name);
  out_.put(':');
  out_.append(layout_.space);
}

void Writer::close(char bracket) {
  level_--;
  if (!empty_) break_line();
  empty_ = false;
  out_.put(bracket);
}

void Writer::break_line() {
  if (compact_ || overflowed()) return;
  out_.append(layout_.newline);
  if (layout_.indent.empty()) return;
  for (size_t i = 0; i < level_ && !overflowed(); i++) out_.append(layout_.indent);
}

void Writer::write_compact(Value v) {
  switch (v.kind()) {
    case Kind::kNull:
      return out_.append("null");
    case Kind::kBoolean:
      return out_.append(v.boolean() ? Slice("true") : Slice("false"));
    case Kind::kInteger:
      return out_.commit(format_i64(out_.reserve(kInt64Chars), v.integer()));
    case Kind::kNumber:
      return out_.append(v.text());
    case Kind::kString:
      return write_string(v);
    case Kind::kArray:
    case Kind::kObject:
      break;
  }
  const bool object = v.is_object();
  out_.put(object ? '{' : '[');
  for (Children c(v); c.next();) {
    if (object) {
      write_string(c.name);
      out_.put(':');
    }
    write_compact(c.value);
    out_.put(',');
  }
  if (v.count() > 0) out_.truncate(out_.size() - 1);
  out_.put(object ? '}' : ']');
}

void Writer::write_string(Value v) {
  const Slice bytes = v.text();
  if (v.tag() == kTagEscapedString) return write_escaped(bytes);
  char* const to = out_.reserve(bytes.size + 2);
  to[0] = to[bytes.size + 1] = '"';
  copy_short(to + 1, bytes.data, bytes.size);
  out_.commit(bytes.size + 2);
}

void Writer::write_escaped(Slice bytes) {
  constexpr std::string_view kBytes = "\"\\\b\f\n\r\t", kLetters = "\"\\bfnrt", kHex = "0123456789ABCDEF";
  out_.put('"');
  for (const char c : bytes) {
    if (static_cast<uint8_t>(c) >= 0x20 && c != '"' && c != '\\') {
      out_.put(c);
    } else if (const size_t i = kBytes.find(c); i != std::string_view::npos) {
      out_.put('\\');
      out_.put(kLetters[i]);
    } else {
      out_.append("\\u00");
      out_.put(kHex[c >> 4]);
      out_.put(kHex[c & 15]);
    }
  }
  out_.put('"');
}

}  // namespace kvasir::json
