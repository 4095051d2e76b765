// Appends many elements to a listpack, into capacity that was reserved beforehand.
//
//   lp.reserve(lp.bytes() + most(a) + kNumber);
//   ListpackAppender to(lp);
//   to.text(a); to.number(7);
//   to.finish();
//
// The listpack is invalid until finish().
#pragma once

#include "base/check.h"
#include "base/memory/alloc.h"
#include "types/listpack.h"

namespace kvasir {

class ListpackAppender {
 public:
  static constexpr size_t kNumber = 10;  // maximum encoded size of a number
  static size_t most(Slice text) { return text.size + 10; }

  explicit ListpackAppender(const Listpack& lp) : lp_(lp), at_(lp_.p_ + lp_.bytes() - 1) {}

  void number(int64_t v) {
    if (v >= 0 && v <= 127) {
      *at_++ = static_cast<uint8_t>(v);
      *at_++ = 1;
      count_++;
    } else {
      element(Listpack::encode_int(v));
    }
  }
  void text(Slice s) { element(Listpack::encode(s)); }
  void finish() {
    DCHECK(static_cast<size_t>(at_ - lp_.p_) < mem_usable(lp_.p_));
    *at_ = Listpack::kEnd;
    lp_.set_bytes(static_cast<size_t>(at_ + 1 - lp_.p_));
    lp_.count_changed(count_);
  }

 private:
  void element(const Listpack::Encoded& e) {
    at_ = e.write(at_);
    count_++;
  }

  Listpack lp_;
  uint8_t* at_;
  int64_t count_ = 0;
};

}  // namespace kvasir
