// Builds a JSON value from its parts, in the order in which they appear in the text. All parsers use it.
#pragma once

#include <vector>

#include "types/json/buffer.h"
#include "types/json/cell.h"

namespace kvasir::json {

class Builder {
 public:
  // An unfinished container. The caller counts its elements or members.
  struct Open {
    size_t offset;
    size_t first_pending;
    bool object;
    size_t count = 0;
  };

  void null() { put(kTagNull); }
  void boolean(bool v) { put(v ? kTagTrue : kTagFalse); }
  void integer(int64_t v);
  // `text` must be a valid JSON number. It is stored as an integer if it is one.
  void number(Slice text);
  // Adds a string value, or the name that precedes a value in an object.
  void string(Slice bytes);
  // Like string(), for bytes that need no escapes.
  void plain_string(Slice bytes) {
    bytes.size < kTagShortNumber ? put(static_cast<uint8_t>(bytes.size))
                                 : long_header(kTagLongString, bytes.size);
    bytes_.append(bytes);
  }
  void copy(Value v);

  Open open(bool object) {
    const Open container = {bytes_.size(), pending_.size(), object};
    bytes_.reserve(kContainerHeader);
    bytes_.commit(kContainerHeader);
    return container;
  }
  // Of several members with the same name, the result has the position of the first and the value of the
  // last.
  void close(const Open& container);

  // Takes the one value that was built, and resets the builder.
  Owned finish();

 private:
  void put(uint8_t tag) { bytes_.put(static_cast<char>(tag)); }
  void long_header(Tag tag, size_t size);
  void add_big(Owned big);
  Owned take_as_big(const Open& container);

  Buffer bytes_;
  // The big values, in order. Each has a kTagPending byte as its placeholder in bytes_.
  std::vector<Owned> pending_;
};

}  // namespace kvasir::json
