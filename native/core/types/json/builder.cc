#include "types/json/builder.h"

#include <bitset>

#include "base/math/numbers.h"
#include "types/json/big.h"

namespace kvasir::json {

namespace {

// Memory is measured once for this much text, or for this many children of a big container. A value takes up
// to about 28 times its text.
constexpr size_t kCheckInterval = 1024;

bool has_duplicate_names(Value object) {
  std::bitset<1024> seen;
  for (Children c(object); c.next();) {
    const Slice name = c.name.text();
    uint32_t hash = static_cast<uint8_t>(name.size);
    if (!name.empty()) {
      for (const size_t at : {size_t{0}, name.size - 1 - name.size / 4, name.size - 1})
        hash = hash << 8 | static_cast<uint8_t>(name[at]);
    }
    const size_t bit = hash * 0x9e3779b1U >> 22;
    if (seen[bit] && object.find(name).step != c.step) return true;
    seen[bit] = true;
  }
  return false;
}

}  // namespace

Builder::Builder(const Allowance& allowance)
    : max_text_bytes_(allowance.text_bytes),
      max_used_memory_(allowance.memory_bytes == SIZE_MAX ? SIZE_MAX : mem_used() + allowance.memory_bytes),
      next_check_(std::min(kCheckInterval, max_text_bytes_)) {}

bool Builder::check(size_t coming_bytes) {
  if (excess_ != Excess::kNone) return false;
  // The last part has no separator.
  if (text_bytes_ > 0 && text_bytes_ - 1 > max_text_bytes_) {
    excess_ = Excess::kText;
  } else if (max_used_memory_ != SIZE_MAX && mem_used() + 2 * coming_bytes > max_used_memory_) {
    // The bytes count twice: in the buffer, and in the finished value.
    excess_ = Excess::kMemory;
  }
  next_check_ = excess_ == Excess::kNone ? std::min(text_bytes_ + kCheckInterval, max_text_bytes_) : 0;
  return excess_ == Excess::kNone;
}

void Builder::real(double v, FloatWidth width) {
  char text[kFloatTextChars];
  number({text, format_float(text, v, width)});
}

void Builder::integer(int64_t v) {
  if (!charge(1)) return;
  if (v >= 0 && v < kTagInteger - kTagSmallInteger) return put(static_cast<uint8_t>(kTagSmallInteger + v));
  const auto bytes = static_cast<size_t>(std::bit_width(static_cast<uint64_t>(v < 0 ? ~v : v))) / 8 + 1;
  put(static_cast<uint8_t>(kTagInteger + bytes - 1));
  memcpy(bytes_.reserve(sizeof v), &v, sizeof v);
  bytes_.commit(bytes);
}

void Builder::number(Slice text) {
  if (int64_t v = 0; parse_i64(text, &v) || text == Slice("-0")) return integer(v);
  if (!charge(text.size)) return;
  if (text.size <= kTagSmallInteger - kTagShortNumber) {
    put(static_cast<uint8_t>(kTagShortNumber + text.size - 1));
  } else {
    long_header(kTagLongNumber, text.size);
  }
  bytes_.append(text);
}

void Builder::string(Slice bytes) {
  const size_t escaped = escaped_size(bytes);
  if (escaped == bytes.size) return plain_string(bytes);
  if (!charge(escaped + 2)) return;
  long_header(kTagEscapedString, bytes.size);
  bytes_.append(bytes);
}

void Builder::long_header(Tag tag, size_t size) {
  CHECK(size <= UINT32_MAX);
  put(tag);
  bytes_.append({reinterpret_cast<const char*>(&size), sizeof(uint32_t)});
}

void Builder::copy(Value v) {
  if (v.is_big()) return add_big(Owned(v));
  bytes_.append({reinterpret_cast<const char*>(v.address()), v.packed_size()});
}

void Builder::add_big(Owned big) {
  put(kTagPending);
  pending_.push_back(std::move(big));
}

void Builder::close(const Open& container) {
  if (excess_ != Excess::kNone) return;
  const size_t size = bytes_.size() - container.offset;
  if (size > kMaxPackedBytes || container.count > kMaxPackedCount ||
      pending_.size() > container.first_pending)
    return add_big(take_as_big(container));
  write_container_header(bytes_.at(container.offset), container.object, size, container.count);
  if (!container.object || container.count < 2 || !has_duplicate_names(Value(bytes_.at(container.offset))))
    return;
  const Owned distinct = take_as_big(container);
  open(true);
  for (Children c(distinct.value()); c.next();) {
    copy(c.name);
    copy(c.value);
  }
  write_container_header(bytes_.at(container.offset), true, bytes_.size() - container.offset,
                         distinct.value().count());
}

Owned Builder::take_as_big(const Open& container) {
  Value next(bytes_.at(container.offset + kContainerHeader));
  size_t pending = container.first_pending;
  const auto take = [&] {
    const Value v = std::exchange(next, next.after());
    return v.tag() == kTagPending ? pending_[pending++].release() : Cell::copy_of(v);
  };
  const auto goes_on = [&](size_t i) {
    return i < container.count && ((i + 1) % kCheckInterval != 0 || check(0));
  };
  Cell big;
  if (container.object) {
    BigObject* object = BigObject::create();
    for (size_t i = 0; goes_on(i); i++) {
      const Value name = std::exchange(next, next.after());
      object->set(name, take());
    }
    big = Cell::adopt(object);
  } else {
    BigArray* array = BigArray::create();
    for (size_t i = 0; goes_on(i); i++) array->insert(i, take());
    big = Cell::adopt(array);
  }
  pending_.resize(container.first_pending);
  bytes_.truncate(container.offset);
  return Owned(big);
}

Owned Builder::finish() {
  Owned result;
  if (check(0)) result = pending_.empty() ? Owned(Value(bytes_.at(0))) : std::move(pending_.front());
  text_bytes_ = 0;
  pending_.clear();
  bytes_.truncate(0);
  return result;
}

}  // namespace kvasir::json
