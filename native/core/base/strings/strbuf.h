// A reference-counted buffer for a long string. The bytes directly follow the header, so that a reply can be
// sent in place (frame()). Replies hold references, because the key may be overwritten before they are sent;
// snapshots hold pins (base/strings/string_pin.h).
//
// The count is atomic, because databases are freed in the background (keyspace/lazyfree.h) while replies on
// the event loop still refer to their buffers. Other threads may read the bytes while a reference is held on
// their behalf. Bytes may be written only while unique(), or as StringPin describes.
#pragma once

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <limits>
#include <utility>

#include "base/check.h"
#include "base/math/numbers.h"
#include "base/memory/alloc.h"
#include "base/prefetch.h"
#include "base/strings/slice.h"

namespace kvasir {

class StrBuf {
 public:
  // Maximum spare capacity of greedy growth: above this size, growth is linear.
  static constexpr size_t kMaxSlack = size_t{1} << 20;
  static constexpr size_t kMaxCapacity = std::numeric_limits<ptrdiff_t>::max() / 2;

  // One reference, owned by the caller; the bytes are not initialised. The capacity is at least max(len,
  // cap).
  static StrBuf* create(size_t len, size_t cap = 0) {
    return init(mem_alloc(bytes_for(std::max(len, cap))), len);
  }
  // Returns nullptr when out of memory. Use it for client-controlled lengths.
  static StrBuf* try_create(size_t len, size_t cap = 0) {
    cap = std::max(len, cap);
    if (cap > kMaxCapacity) return nullptr;
    void* const p = mem_try_alloc(bytes_for(cap));
    return p == nullptr ? nullptr : init(p, len);
  }
  static StrBuf* copy_of(const Slice& bytes, size_t cap = 0) {
    StrBuf* const b = create(bytes.size, cap);
    if (bytes.size != 0) memcpy(b->data(), bytes.data, bytes.size);
    return b;
  }

  char* data() { return reinterpret_cast<char*>(this) + sizeof(StrBuf); }
  [[nodiscard]] const char* data() const { return reinterpret_cast<const char*>(this) + sizeof(StrBuf); }
  [[nodiscard]] size_t size() const { return len_; }
  [[nodiscard]] size_t capacity() const { return cap_; }
  [[nodiscard]] Slice slice() const { return {data(), len_}; }
  // Bytes the buffer occupies, for MEMORY USAGE.
  [[nodiscard]] size_t footprint() const { return sizeof(StrBuf) + cap_; }
  void set_size(size_t len) {
    DCHECK(len <= cap_);
    len_ = len;
  }

  // Returns the value as one contiguous bulk reply, "$<length>CRLF<bytes>CRLF". Writes the length line and
  // the final CRLF around the bytes, unless an earlier reply or the original request left them there. Returns
  // false if there is no room, or if they must be written and the buffer is shared.
  bool frame(Slice* out) const {
    if (cap_ - len_ < 2) return false;
    char line[kInt64Chars + 3];
    const size_t n = format_length_line(line, '$', len_);
    if (n > sizeof head_) return false;
    char* const begin = const_cast<char*>(data()) - n;  // the frame lies outside the value
    char* const end = begin + n + len_;
    if (memcmp(begin, line, n) != 0 || memcmp(end, "\r\n", 2) != 0) {
      if (!unique()) return false;
      memcpy(begin, line, n);
      memcpy(end, "\r\n", 2);
    }
    *out = {begin, n + len_ + 2};
    return true;
  }

  // Why a buffer exists, where that decides what may become of it. Only the event loop uses this.
  enum class Role : uint32_t {
    kValue,
    kExpandedByRead,  // of a compressed value, which is compressed again when memory is short
    kLeftToReplies,   // its value has become cold or compressed, so only unsent replies keep it
  };
  [[nodiscard]] Role role() const { return role_; }
  void set_role(Role role) { role_ = role; }

  [[nodiscard]] uint32_t refs() const { return state() & ~kPinned; }
  [[nodiscard]] bool pinned() const { return (state() & kPinned) != 0; }
  // One reference and no pin.
  [[nodiscard]] bool unique() const { return state() == 1; }
  StrBuf* retain() { return const_cast<StrBuf*>(std::as_const(*this).retain()); }
  const StrBuf* retain() const {
    __atomic_fetch_add(&refs_, 1, __ATOMIC_RELAXED);
    return this;
  }
  void release() const {
    DCHECK(refs() > 0);
    // A sole reference cannot be shared concurrently, so the common case needs no locked instruction.
    const uint32_t left = unique() ? 0 : __atomic_sub_fetch(&refs_, 1, __ATOMIC_ACQ_REL);
    if (left == 0) {
      mem_free(const_cast<StrBuf*>(this));
    } else if (left == kPinned) [[unlikely]] {
      const_cast<StrBuf*>(this)->release_to_pins();
    }
  }

  // Takes the caller's reference to `b`, and returns a reference to a unique buffer with the same bytes and
  // room for `want` bytes. That is `b`, perhaps reallocated, or a copy if `b` is shared. Greedy growth
  // doubles the capacity, so that appending costs amortised O(1).
  static StrBuf* ensure_capacity(StrBuf* b, size_t want, bool greedy = true) {
    if (b->unique() && want <= b->cap_) return b;
    size_t cap = std::max(want, b->len_);
    if (greedy && want > b->len_) cap = cap < kMaxSlack ? cap * 2 : cap + kMaxSlack;
    if (!b->unique()) {
      StrBuf* const own = copy_of(b->slice(), cap);
      b->release();
      return own;
    }
    const size_t len = b->len_;
    return init(mem_realloc(b, bytes_for(cap)), len);
  }

  // Trims spare capacity, unless the buffer is shared. Takes the caller's reference and returns one.
  static StrBuf* shrink(StrBuf* b) {
    const size_t len = b->len_;
    if (!b->unique() || mem_good_size(sizeof(StrBuf) + len) >= sizeof(StrBuf) + b->cap_) return b;
    return init(mem_realloc(b, bytes_for(len)), len);
  }

 private:
  friend class StringPin;
  static constexpr uint32_t kPinned = 1U << 31;  // a flag in refs_
  [[nodiscard]] uint32_t state() const { return __atomic_load_n(&refs_, __ATOMIC_ACQUIRE); }
  void set_pinned(bool on) {
    on ? __atomic_fetch_or(&refs_, kPinned, __ATOMIC_ACQ_REL)
       : __atomic_fetch_and(&refs_, ~kPinned, __ATOMIC_ACQ_REL);
  }
  void release_to_pins();  // string_pin.cc

  static size_t bytes_for(size_t cap) { return sizeof(StrBuf) + cap; }
  static StrBuf* init(void* p, size_t len) {
    auto* const b = static_cast<StrBuf*>(p);
    b->refs_ = 1;
    b->role_ = Role::kValue;
    b->len_ = len;
    b->cap_ = mem_usable(p) - sizeof(StrBuf);
    return b;
  }

  mutable uint32_t refs_;
  Role role_;
  size_t len_;
  size_t cap_;
  char head_[16];  // room for the length line of a reply, right before the bytes
};

static_assert(sizeof(StrBuf) == 40);

// One reference, held for a scope or inside another object.
template <class Buf>
class BasicStrRef {
 public:
  BasicStrRef() = default;
  // Adopts a reference that the caller owns.
  explicit BasicStrRef(Buf* owned) : buf_(owned) {}
  BasicStrRef(const BasicStrRef& o) : buf_(o.buf_ == nullptr ? nullptr : o.buf_->retain()) {}
  BasicStrRef(BasicStrRef&& o) noexcept : buf_(std::exchange(o.buf_, nullptr)) {}
  BasicStrRef& operator=(BasicStrRef o) noexcept {
    std::swap(buf_, o.buf_);
    return *this;
  }
  ~BasicStrRef() {
    if (buf_ != nullptr) buf_->release();
  }
  [[nodiscard]] Buf* get() const { return buf_; }
  // Hands the reference to the caller.
  [[nodiscard]] Buf* take() { return std::exchange(buf_, nullptr); }
  Buf* operator->() const { return buf_; }
  explicit operator bool() const { return buf_ != nullptr; }

 private:
  Buf* buf_ = nullptr;
};
using StrRef = BasicStrRef<StrBuf>;
using ConstStrRef = BasicStrRef<const StrBuf>;

// Defers the release of references. The header of an overwritten long value is rarely in cache, so add()
// prefetches it, and it is released at the end of the loop iteration or when kMost have accumulated.
class RetiredBuffers {
 public:
  RetiredBuffers() = default;
  ~RetiredBuffers() { release(); }
  RetiredBuffers(const RetiredBuffers&) = delete;
  RetiredBuffers& operator=(const RetiredBuffers&) = delete;
  // Takes the caller's reference.
  void add(StrBuf* b) {
    prefetch(b);
    if (count_ == kMost) release();
    buffers_[count_++] = b;
  }
  void release() {
    while (count_ > 0) buffers_[--count_]->release();
  }

 private:
  static constexpr unsigned kMost = 4;
  StrBuf* buffers_[kMost] = {};
  unsigned count_ = 0;
};

}  // namespace kvasir
