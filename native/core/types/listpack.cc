#include "types/listpack.h"

#include <algorithm>
#include <cstdlib>

#include "base/check.h"
#include "base/memory/alloc.h"
#include "base/strings/same_bytes.h"

namespace kvasir {

namespace {

// The signed number of `bytes` bytes at p. The load ends with it, and begins within the listpack because of
// the header.
int64_t little_endian(const uint8_t* p, unsigned bytes) {
  int64_t word;
  memcpy(&word, p + bytes - sizeof word, sizeof word);
  return word >> (64 - 8 * bytes);
}

}  // namespace

Listpack Listpack::make(size_t capacity) {
  Listpack lp(mem_alloc(std::max(capacity, kEmpty)));
  lp.set_bytes(kEmpty);
  lp.set_stored_count(0);
  lp.p_[kHeader] = kEnd;
  return lp;
}

Listpack Listpack::copy_of(Slice bytes) {
  DCHECK(valid(bytes));
  Listpack lp(mem_alloc(bytes.size));
  memcpy(lp.p_, bytes.data, bytes.size);
  return lp;
}

void Listpack::destroy() {
  mem_free(p_);
  p_ = nullptr;
}

size_t ListpackView::footprint() const { return mem_usable(p_); }

size_t ListpackView::count_elements() const {
  size_t count = 0;
  for (Pos at = first(); at != kNone; at = next(at)) count++;
  return count;
}

void Listpack::count_changed(int64_t by) {
  if (stored_count() == kManyElements) {
    if (by < 0) set_stored_count(size());
    return;
  }
  set_stored_count(static_cast<size_t>(stored_count() + by));
}

// ------------------------------------------------------------------ encoding

Listpack::Encoded Listpack::encode_int(int64_t v) {
  Encoded e;
  if (v >= 0 && v <= 127) {
    e.head[0] = static_cast<uint8_t>(v);
    e.head_size = 1;
    return e;
  }
  if (v >= -4096 && v <= 4095) {
    const auto u = static_cast<uint32_t>(v) & 0x1fff;
    e.head[0] = static_cast<uint8_t>(0xc0 | (u >> 8));
    e.head[1] = static_cast<uint8_t>(u);
    e.head_size = 2;
    return e;
  }
  unsigned bytes;
  if (v >= INT16_MIN && v <= INT16_MAX) {
    e.head[0] = 0xf1;
    bytes = 2;
  } else if (v >= -(1 << 23) && v < (1 << 23)) {
    e.head[0] = 0xf2;
    bytes = 3;
  } else if (v >= INT32_MIN && v <= INT32_MAX) {
    e.head[0] = 0xf3;
    bytes = 4;
  } else {
    e.head[0] = 0xf4;
    bytes = 8;
  }
  memcpy(e.head + 1, &v, sizeof v);
  e.head_size = static_cast<uint8_t>(1 + bytes);
  return e;
}

Listpack::Encoded Listpack::encode(Slice text) {
  int64_t v;
  if (may_be_integer(text) && parse_i64(text, &v)) return encode_int(v);
  Encoded e;
  e.text = text;
  if (text.size < 64) {
    e.head[0] = static_cast<uint8_t>(0x80 | text.size);
    e.head_size = 1;
  } else if (text.size < 4096) {
    e.head[0] = static_cast<uint8_t>(0xe0 | (text.size >> 8));
    e.head[1] = static_cast<uint8_t>(text.size);
    e.head_size = 2;
  } else {
    e.head[0] = 0xf0;
    const auto n = static_cast<uint32_t>(text.size);
    memcpy(e.head + 1, &n, 4);
    e.head_size = 5;
  }
  return e;
}

// The bounds are Valkey's: a body of 16383 takes three bytes although two would do.
size_t ListpackView::back_size(size_t body) {
  if (body <= 127) return 1;
  if (body < 16383) return 2;
  if (body < 2097151) return 3;
  if (body < 268435455) return 4;
  return 5;
}

// Groups of 7 bits, highest first. All bytes but the first have the top bit set, so that a backward reader
// knows where to stop.
uint8_t* Listpack::write_back(uint8_t* p, size_t body) {
  const size_t n = back_size(body);
  for (size_t i = 0; i < n; i++) {
    const size_t shift = 7 * (n - 1 - i);
    p[i] = static_cast<uint8_t>(((body >> shift) & 127) | (i == 0 ? 0 : 128));
  }
  return p + n;
}

size_t Listpack::cost(Slice text) { return encode(text).size(); }

// Bytes of encoding and content.
size_t ListpackView::body_bytes(Pos at) const {
  const uint8_t* p = p_ + at;
  const uint8_t b = p[0];
  if (b < 0x80) return 1;
  if (b < 0xc0) return size_t{1} + (b & 0x3f);
  if (b < 0xe0) return 2;
  if (b < 0xf0) return 2 + ((static_cast<size_t>(b & 0x0f) << 8) | p[1]);
  switch (b) {
    case 0xf0: {
      uint32_t n;
      memcpy(&n, p + 1, 4);
      return size_t{5} + n;
    }
    case 0xf1:
      return 3;
    case 0xf2:
      return 4;
    case 0xf3:
      return 5;
    case 0xf4:
      return 9;
    default:
      fatal("A listpack has an element of unknown encoding.");
  }
}

Listpack::Pos ListpackView::long_element_bytes(Pos at) const {
  const size_t body = body_bytes(at);
  return static_cast<Pos>(body + back_size(body));
}

// Decodes the backward length that ends at p. Reads at most five bytes, which is safe because the header
// precedes every element.
size_t ListpackView::read_back(const uint8_t* p) {
  size_t body = 0;
  for (unsigned shift = 0; shift <= 28; shift += 7, p--) {
    body |= static_cast<size_t>(*p & 127) << shift;
    if (!(*p & 128)) return body;
  }
  return SIZE_MAX;
}

Listpack::Pos ListpackView::before(Pos at) const {
  DCHECK(at > kHeader && at < bytes());
  if (const uint8_t body = p_[at - 1]; body <= 127) [[likely]]
    return at - body - 1;
  const size_t body = read_back(p_ + at - 1);
  return at - static_cast<Pos>(body + back_size(body));
}

// ------------------------------------------------------------------ reading

ListpackItem ListpackView::get(Pos at) const {
  DCHECK(at >= kHeader && at + 1 < bytes());
  const uint8_t* p = p_ + at;
  const uint8_t b = p[0];
  ListpackItem item;
  const auto text = [&](size_t head, size_t n) { item.text = {reinterpret_cast<const char*>(p) + head, n}; };
  const auto number = [&](int64_t v) {
    item.is_int = true;
    item.number = v;
  };
  if (b < 0x80) {
    number(b);
  } else if (b < 0xc0) {
    text(1, b & 0x3f);
  } else if (b < 0xe0) {
    const auto u = static_cast<uint64_t>((b & 0x1f) << 8 | p[1]);
    number(static_cast<int64_t>(u << 51) >> 51);
  } else if (b < 0xf0) {
    text(2, static_cast<size_t>(b & 0x0f) << 8 | p[1]);
  } else if (b == 0xf0) {
    uint32_t n;
    memcpy(&n, p + 1, 4);
    text(5, n);
  } else {
    number(little_endian(p + 1, b == 0xf1 ? 2 : b == 0xf2 ? 3 : b == 0xf3 ? 4 : 8));
  }
  return item;
}

bool ListpackView::equals(Pos at, const ListpackNeedle& needle) const {
  const uint8_t b = p_[at];
  // A listpack from another implementation may store a number as text.
  const bool is_text = b >= 0x80 && (b < 0xc0 || (b >= 0xe0 && b <= 0xf0));
  if (!is_text && !needle.is_number_) return false;
  const ListpackItem item = get(at);
  return is_text ? item.text == needle.text_ : item.number == needle.number_;
}

// Steps over elements. Neighbours often have the same size, so the previous size is reused when the first
// byte matches. That branch is predicted, so the CPU need not wait for the load.
class ListpackView::Stepper {
 public:
  explicit Stepper(const ListpackView& lp) : lp_(lp) {}
  [[gnu::always_inline]] const uint8_t* behind(const uint8_t* p) {
    if (const unsigned head = *p; head != head_) {
      if (kBytesByHead[head] == 0) [[unlikely]]
        return p + lp_.long_element_bytes(static_cast<Pos>(p - lp_.p_));
      bytes_ = kBytesByHead[head];
      head_ = head;
    }
    return p + bytes_;
  }

 private:
  const ListpackView& lp_;
  size_t bytes_ = 0;
  unsigned head_ = kEnd;  // first byte that implies `bytes_`; kEnd: unknown
};

Listpack::Pos ListpackView::find(Pos from, const ListpackNeedle& needle, unsigned skip) const {
  if (from == kNone) return kNone;
  const Slice text = needle.text_;
  // A short string is filtered by its first byte, which holds the length, and by its last. Other elements go
  // through equals() only if their encoding could match.
  const uint8_t short_head = text.size < 64 ? static_cast<uint8_t>(0x80 | text.size) : kEnd;
  const uint8_t last = text.empty() ? short_head : static_cast<uint8_t>(text.end()[-1]);
  Stepper looked_at(*this);
  Stepper passed(*this);
  for (const uint8_t* p = p_ + from; *p != kEnd;) {
    if (*p == short_head) {
      if (p[text.size] == last && same_bytes(reinterpret_cast<const char*>(p) + 1, text.data, text.size))
        return static_cast<Pos>(p - p_);
    } else if ((*p & 0xc0) != 0x80 && (needle.is_number_ || kBytesByHead[*p] == 0)) {
      if (const auto at = static_cast<Pos>(p - p_); equals(at, needle)) return at;
    }
    p = looked_at.behind(p);
    if (skip == 0 || *p == kEnd) continue;
    p = passed.behind(p);
    for (unsigned left = skip; left > 1 && *p != kEnd; left--) [[unlikely]]
      p = passed.behind(p);
  }
  return kNone;
}

Listpack::Pos ListpackView::at(int64_t index) const {
  const uint16_t n = stored_count();
  bool forward = index >= 0;
  if (n != kManyElements) {
    if (index < 0) index += n;
    if (index < 0 || index >= n) return kNone;
    forward = index < n / 2;
    if (!forward) index -= n;
  }
  if (forward) {
    Stepper stepper(*this);
    const uint8_t* p = p_ + kHeader;
    for (; *p != kEnd && index > 0; index--) p = stepper.behind(p);
    return *p == kEnd ? kNone : static_cast<Pos>(p - p_);
  }
  Pos p = last();
  for (; p != kNone && index < -1; index++) p = prev(p);
  return p;
}

// ------------------------------------------------------------------ writing

// Resizes the range at `at` from old_size to new_size bytes and updates the total size. The caller fills the
// range.
void Listpack::resize_at(Pos at, size_t old_size, size_t new_size) {
  const size_t total = bytes();
  const size_t wanted = total - old_size + new_size;
  DCHECK(at >= kHeader && at + old_size < total);
  CHECK(wanted <= UINT32_MAX);
  const size_t tail = total - at - old_size;
  if (new_size > old_size) {
    reserve(wanted);
    memmove(p_ + at + new_size, p_ + at + old_size, tail);
    set_bytes(wanted);
  } else if (new_size < old_size) {
    memmove(p_ + at + new_size, p_ + at + old_size, tail);
    shrink_to(wanted);
  }
}

void Listpack::shrink_to(size_t bytes) {
  set_bytes(bytes);
  if (bytes < mem_usable(p_) / 2) p_ = static_cast<uint8_t*>(mem_realloc(p_, bytes));
}

Listpack::Pos Listpack::splice(Pos at, size_t old_size, const Encoded& e) {
  // The text may point into this listpack.
  const auto* from = reinterpret_cast<const uint8_t*>(e.text.data);
  if (e.text.size > 0 && from >= p_ && from < p_ + bytes()) [[unlikely]]
    return splice_copy(at, old_size, e);
  resize_at(at, old_size, e.size());
  e.write(p_ + at);
  return at;
}

[[gnu::noinline]] Listpack::Pos Listpack::splice_copy(Pos at, size_t old_size, Encoded e) {
  const std::string copy = e.text.str();
  e.text = copy;
  return splice(at, old_size, e);
}

[[gnu::flatten]] Listpack::Pos Listpack::insert_before(Pos at, Slice text) {
  splice(at, 0, encode(text));
  count_changed(1);
  return at;
}

Listpack::Pos Listpack::insert_int_before(Pos at, int64_t v) {
  splice(at, 0, encode_int(v));
  count_changed(1);
  return at;
}

Listpack::Pos Listpack::insert_pair_before(Pos at, Slice first, const ListpackItem& second) {
  const Encoded a = encode(first), b = second.is_int ? encode_int(second.number) : encode(second.text);
  resize_at(at, 0, a.size() + b.size());
  b.write(a.write(p_ + at));
  count_changed(2);
  return at;
}

Listpack::Pos Listpack::replace(Pos at, Slice text) { return splice(at, element_bytes(at), encode(text)); }
Listpack::Pos Listpack::replace_int(Pos at, int64_t v) {
  if (p_[at] <= 127 && v >= 0 && v <= 127) {
    p_[at] = static_cast<uint8_t>(v);
    return at;
  }
  return splice(at, element_bytes(at), encode_int(v));
}

Listpack::Pos Listpack::erase(Pos at, size_t count) {
  Pos end = at;
  int64_t removed = 0;
  for (; count > 0 && p_[end] != kEnd; count--, removed++) end += element_bytes(end);
  if (removed > 0) {
    resize_at(at, end - at, 0);
    count_changed(-removed);
  }
  return p_[at] == kEnd ? kNone : at;
}

// Moves the remaining elements in runs, so each byte moves at most once.
size_t Listpack::erase_equal(const ListpackNeedle& needle, size_t limit, bool last_ones) {
  size_t pass = 0;  // matches to skip first
  if (last_ones && limit != 0) {
    size_t all = 0;
    for (Pos at = first(); at != kNone; at = next(at)) all += equals(at, needle) ? 1 : 0;
    pass = all > limit ? all - limit : 0;
  }
  return erase_if(limit == 0 ? SIZE_MAX : limit, [&](Pos at) {
    if (!equals(at, needle)) return false;
    if (pass == 0) return true;
    pass--;
    return false;
  });
}

void Listpack::append_all(const Listpack& other) {
  const size_t more = other.bytes() - kEmpty;
  if (more == 0) return;
  const size_t count = size() + other.size();
  const Pos end = end_pos();
  resize_at(end, 0, more);
  memcpy(p_ + end, other.p_ + kHeader, more);
  set_stored_count(count);
}

void Listpack::reserve(size_t total) {
  if (total > mem_usable(p_)) p_ = static_cast<uint8_t*>(mem_realloc(p_, total));
}

void Listpack::shrink() {
  const size_t n = bytes();
  if (mem_good_size(n) < mem_usable(p_)) p_ = static_cast<uint8_t*>(mem_realloc(p_, n));
}

// ------------------------------------------------------------------ validation

bool Listpack::valid(Slice image) {
  if (image.size < kEmpty || image.size > UINT32_MAX) return false;
  const Listpack lp(const_cast<char*>(image.data));
  if (lp.bytes() != image.size) return false;
  const uint8_t* p = lp.p_;
  const size_t end = image.size - 1;  // offset of the terminator
  if (p[end] != kEnd) return false;
  size_t at = kHeader;
  size_t count = 0;
  while (at < end) {
    const uint8_t b = p[at];
    // The bytes needed to decode the element's size.
    const size_t head = b == 0xf0 ? 5 : b >= 0xe0 && b < 0xf0 ? 2 : 1;
    if (b > 0xf4 || at + head > end) return false;
    const size_t body = lp.body_bytes(static_cast<Pos>(at));
    const size_t back = back_size(body);
    if (body + back > end - at) return false;
    at += body + back;
    // Only the decoded value is compared: other implementations may encode it with leading zeros.
    if (read_back(p + at - 1) != body) return false;
    count++;
  }
  return lp.stored_count() == kManyElements || lp.stored_count() == count;
}

}  // namespace kvasir
