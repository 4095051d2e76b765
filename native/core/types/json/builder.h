// Builds a JSON value from its parts, in the order in which they appear in the text. All parsers use it.
#pragma once

#include <vector>

#include "types/json/buffer.h"
#include "types/json/cell.h"
#include "types/json/float_text.h"

namespace kvasir::json {

// What building one value may take.
struct Allowance {
  size_t text_bytes = SIZE_MAX;  // of compact text, counting members that a duplicate replaces
  size_t memory_bytes = SIZE_MAX;
};

// Every part except a copy() is charged to the allowance as it is added.
class Builder {
 public:
  enum class Excess : uint8_t { kNone, kText, kMemory };

  explicit Builder(const Allowance& allowance = {});

  // Once there is an excess, the value is incomplete and the caller must stop.
  [[nodiscard]] Excess excess() const { return excess_; }

  // An unfinished container. The caller counts its elements or members.
  struct Open {
    size_t offset;
    size_t first_pending;
    bool object;
    size_t count = 0;
  };

  void null() {
    if (charge(4)) put(kTagNull);
  }
  void boolean(bool v) {
    if (charge(4)) put(v ? kTagTrue : kTagFalse);
  }
  void integer(int64_t v);
  // Adds a number with the text that Redis gives it. Precondition: v is finite and has that width.
  void real(double v, FloatWidth width = FloatWidth::kDouble);
  // `text` must be a valid JSON number. It is stored as an integer if it is one.
  void number(Slice text);
  // Adds a string value, or the name that precedes a value in an object.
  void string(Slice bytes);
  // Like string(), for bytes that need no escapes.
  void plain_string(Slice bytes) {
    if (!charge(bytes.size + 2)) return;
    bytes.size < kTagShortNumber ? put(static_cast<uint8_t>(bytes.size))
                                 : long_header(kTagLongString, bytes.size);
    bytes_.append(bytes);
  }
  void copy(Value v);

  Open open(bool object) {
    charge(1);
    const Open container = {bytes_.size(), pending_.size(), object};
    bytes_.reserve(kContainerHeader);
    bytes_.commit(kContainerHeader);
    return container;
  }
  // Of several members with the same name, the result has the position of the first and the value of the
  // last.
  void close(const Open& container);

  // Takes the one value that was built, and resets the builder. Null if there is an excess.
  Owned finish();

 private:
  // Charges a part with at least this much text, and its separator. False if there is an excess.
  bool charge(size_t text_bytes) {
    text_bytes_ += text_bytes + 1;
    return text_bytes_ < next_check_ || check(text_bytes);
  }
  // `coming_bytes` are about to be stored.
  bool check(size_t coming_bytes);
  void put(uint8_t tag) { bytes_.put(static_cast<char>(tag)); }
  void long_header(Tag tag, size_t size);
  void add_big(Owned big);
  Owned take_as_big(const Open& container);

  const size_t max_text_bytes_;
  const size_t max_used_memory_;  // of the whole server
  size_t text_bytes_ = 0;
  size_t next_check_ = 0;  // a value of text_bytes_
  Excess excess_ = Excess::kNone;
  Buffer bytes_;
  // The big values, in order. Each has a kTagPending byte as its placeholder in bytes_.
  std::vector<Owned> pending_;
};

}  // namespace kvasir::json
