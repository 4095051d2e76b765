#include "types/hash/packed_hash.h"

#include <bit>

#include "base/alloc.h"
#include "base/check.h"
#include "base/numbers.h"
#include "base/same_bytes.h"
#include "types/listpack_appender.h"

namespace kvasir {

static_assert(std::endian::native == std::endian::little);

// A name, value or deadline in its stored form: the head byte, a number or length, and the text.
struct PackedHashView::Part {
  Part() = default;
  explicit Part(Slice s) {
    int64_t v;
    if (may_be_integer(s) && parse_i64(s, &v)) {
      *this = of_number(kInteger, v);
      return;
    }
    text = s;
    const auto size = static_cast<uint32_t>(s.size);
    head[0] = static_cast<uint8_t>(size < kInteger ? size : size <= UINT16_MAX ? kText16 : kText32);
    head_size = size < kInteger ? 1 : size <= UINT16_MAX ? 3 : 5;
    memcpy(head + 1, &size, sizeof size);
  }
  static bool may_be_integer(Slice s) { return s.size > 0 && s.size <= kInt64Chars && s[0] <= '9'; }
  // `kind` is kInteger or kDeadline.
  static Part of_number(unsigned kind, int64_t v) {
    const auto size = static_cast<unsigned>(std::bit_width(static_cast<uint64_t>(v < 0 ? ~v : v))) / 8 + 1;
    Part part;
    part.head[0] = static_cast<uint8_t>(kind + size - 1);
    part.head_size = 1 + size;
    memcpy(part.head + 1, &v, sizeof v);
    return part;
  }
  static Part of_deadline(int64_t ms) { return ms == kNoExpiry ? Part() : of_number(kDeadline, ms); }
  static Part of_item(const ListpackItem& item) {
    return item.is_int ? of_number(kInteger, item.number) : Part(item.text);
  }

  [[nodiscard]] size_t size() const { return head_size + text.size; }
  [[nodiscard]] bool lies_in(const PackedHashView& hash) const {
    return reinterpret_cast<uintptr_t>(text.data) - reinterpret_cast<uintptr_t>(hash.p_) < hash.bytes();
  }
  // Returns the address after the last byte written.
  uint8_t* write(uint8_t* to) const {
    for (unsigned i = 0; i < head_size; i++) *to++ = head[i];
    if (text.size > 0) memcpy(to, text.data, text.size);
    return to + text.size;
  }

  uint8_t head[9] = {};
  unsigned head_size = 0;
  Slice text;
};

PackedHashView::Pos PackedHashView::find(Slice name) const {
  const Pos stop = end();
  if (name.size > kMaxBytes) return stop;
  const Part wanted(name);
  const auto matches = [&](Pos at) {
    const char* const stored = reinterpret_cast<const char*>(p_) + at;
    const char* const head = reinterpret_cast<const char*>(wanted.head);
    return same_bytes(stored + 1, head + 1, wanted.head_size - 1) &&
           same_bytes(stored + wanted.head_size, wanted.text.data, wanted.text.size);
  };
  // Neighbouring records often have the same sizes. If the head byte is unchanged, the previous size is
  // reused. The CPU predicts that branch, so a step need not wait for the head byte to load.
  struct Stride {
    unsigned head = ~0U;
    Pos size = 0;
  } names, values;
  const auto step = [this](Stride& stride, Pos at) {
    if (const unsigned head = p_[at]; head != stride.head) {
      stride.size = skip(at) - at;
      stride.head = head < kText16 ? head : ~0U;
    }
    return at + stride.size;
  };
  for (Pos record = begin(); record != stop;) {
    const Pos at = name_at(record);
    if (p_[at] == wanted.head[0] && matches(at)) return record;
    record = step(values, step(names, at));
  }
  return stop;
}

PackedHash PackedHash::make(size_t room) {
  PackedHash hash(mem_alloc(sizeof(Header) + room));
  hash.header() = {sizeof(Header), 0, 0};
  return hash;
}

PackedHash PackedHash::copy_of(const PackedHashView& other) {
  PackedHash copy(mem_alloc(other.bytes()));
  memcpy(copy.p_, other.address(), other.bytes());
  copy.set_filed_ms(kNoExpiry);
  return copy;
}

PackedHash PackedHash::of_listpack(const ListpackView& lp) {
  CHECK(lp.bytes() <= kMaxBytes);
  // The listpack's size is enough room: no name or value is larger in a PackedHash.
  PackedHash hash = make(lp.bytes() - Listpack::kEmpty);
  uint8_t* to = hash.p_ + sizeof(Header);
  uint32_t parts = 0;
  for (Listpack::Pos at = Listpack::kHeader; at != lp.end_pos(); parts++) {
    to = Part::of_item(lp.take(&at)).write(to);
  }
  const auto bytes = static_cast<uint32_t>(to - hash.p_);
  CHECK(parts % 2 == 0 && bytes <= mem_usable(hash.p_));
  hash.header().bytes = bytes;
  hash.header().count = parts / 2;
  return PackedHash(mem_realloc(hash.p_, bytes));
}

Listpack listpack_of(const PackedHashView& hash) {
  DCHECK(!hash.has_deadlines());
  Listpack lp =
      Listpack::make(Listpack::kEmpty + hash.bytes() + 2 * hash.size() * ListpackAppender::most({}));
  ListpackAppender to(lp);
  PackedHash::Record record;
  for (PackedHash::Pos at = hash.begin(); at != hash.end();) {
    at = hash.read(at, &record);
    for (const ListpackItem* item : {&record.name, &record.value}) {
      item->is_int ? to.number(item->number) : to.text(item->text);
    }
  }
  to.finish();
  return lp;
}

size_t PackedHash::cost(Slice text) { return Part(text).size(); }

uint8_t* PackedHash::resize(Pos at, size_t old_size, size_t new_size) {
  if (old_size == new_size) return p_ + at;
  DCHECK(at >= sizeof(Header) && at + old_size <= bytes());
  const size_t tail = bytes() - at - old_size;
  const size_t total = at + new_size + tail;
  CHECK(total <= UINT32_MAX);
  const size_t usable = mem_usable(p_);
  if (total > usable) p_ = static_cast<uint8_t*>(mem_realloc(p_, total));
  if (tail > 0) memmove(p_ + at + new_size, p_ + at + old_size, tail);
  header().bytes = static_cast<uint32_t>(total);
  if (new_size < old_size && total * 4 < usable * 3) p_ = static_cast<uint8_t*>(mem_realloc(p_, total));
  return p_ + at;
}

PackedHash::Pos PackedHash::make_dated() {
  if (header().dated) return 0;
  resize(sizeof(Header), 0, sizeof(Deadlines));
  header().dated = 1;
  deadlines() = {kNoExpiry, kNoExpiry};
  return sizeof(Deadlines);
}

void PackedHash::find_earliest() {
  deadlines().earliest = kNoExpiry;
  for (Pos at = begin(); at != end(); at = next(at)) update_earliest(kNoExpiry, deadline(at));
}

void PackedHash::update_earliest(int64_t before, int64_t after) {
  if (after != kNoExpiry && after <= earliest()) {
    deadlines().earliest = after;
  } else if (before != kNoExpiry && before == deadlines().earliest) {
    find_earliest();
  }
}

void PackedHash::append(Slice name, Slice value, int64_t deadline) {
  const Part parts[] = {Part::of_deadline(deadline), Part(name), Part(value)};
  CHECK(!parts[1].lies_in(*this) && !parts[2].lies_in(*this));
  if (deadline != kNoExpiry) make_dated();
  uint8_t* to = resize(end(), 0, parts[0].size() + parts[1].size() + parts[2].size());
  for (const Part& part : parts) to = part.write(to);
  header().count++;
  update_earliest(kNoExpiry, deadline);
}

void PackedHash::set_value(Pos at, Slice value) {
  const Part part(value);
  CHECK(!part.lies_in(*this));
  at = skip(name_at(at));
  part.write(resize(at, skip(at) - at, part.size()));
}

void PackedHash::set_deadline(Pos at, int64_t deadline) {
  const int64_t before = this->deadline(at);
  if (before == deadline) return;
  at += make_dated();
  const Part part = Part::of_deadline(deadline);
  part.write(resize(at, name_at(at) - at, part.size()));
  update_earliest(before, deadline);
}

void PackedHash::erase(Pos at) {
  const int64_t before = deadline(at);
  resize(at, next(at) - at, 0);
  header().count--;
  update_earliest(before, kNoExpiry);
}

void PackedHash::set_filed_ms(int64_t ms) {
  CHECK(header().dated || ms == kNoExpiry);
  if (header().dated) deadlines().filed_ms = ms;
}

}  // namespace kvasir
