#include "types/hash/packed_hash.h"

#include <algorithm>
#include <bit>

#include "base/check.h"
#include "base/math/numbers.h"
#include "base/memory/alloc.h"
#include "base/strings/copy.h"
#include "base/strings/same_bytes.h"
#include "types/listpack_appender.h"

namespace kvasir {

static_assert(std::endian::native == std::endian::little);

namespace {
// Returns the address after the copy.
[[gnu::always_inline]] inline uint8_t* copy_packed(uint8_t* to, const void* from, size_t n) {
  copy_short(reinterpret_cast<char*>(to), static_cast<const char*>(from), n);
  return to + n;
}
}  // namespace

// A name, value or deadline in its stored form: the head byte, a number or length, and the text.
struct PackedHashView::Part {
  Part() = default;
  [[gnu::always_inline]] explicit Part(Slice s) {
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
    // An empty last argument points past the end of its request, where the hash may begin.
    return text.size > 0 &&
           reinterpret_cast<uintptr_t>(text.data) - reinterpret_cast<uintptr_t>(hash.p_) < hash.own_bytes();
  }
  // Returns the address after the last byte written.
  [[gnu::always_inline]] uint8_t* write(uint8_t* to) const {
    if (head_size == 1) [[likely]] {
      *to++ = head[0];
    } else {
      to = copy_packed(to, head, std::min<size_t>(head_size, sizeof head));
    }
    return copy_packed(to, text.data, text.size);
  }
  [[nodiscard, gnu::always_inline]] bool is_stored_at(const uint8_t* at) const {
    if (*at != head[0]) return false;
    const char* const stored = reinterpret_cast<const char*>(at);
    return (head_size == 1 ||
            same_bytes(stored + 1, reinterpret_cast<const char*>(head) + 1, head_size - 1)) &&
           same_bytes(stored + head_size, text.data, text.size);
  }
  [[nodiscard]] uint8_t last_byte() const {
    return text.size > 0 ? static_cast<uint8_t>(text.end()[-1]) : head[head_size - 1];
  }

  uint8_t head[9] = {};
  unsigned head_size = 0;
  Slice text;
};

// skip() for a series of names or of values, which often have the same sizes. If the head byte is unchanged,
// the previous size is reused. The CPU predicts that branch, so a step need not wait for the head byte to
// load.
class PackedHashView::Stride {
 public:
  [[gnu::always_inline]] uint32_t step(const uint8_t* base, uint32_t at) {
    if (const unsigned head = base[at]; head != head_) {
      size_ = skip(base, at) - at;
      head_ = head < kText16 ? head : ~0U;
    }
    return at + size_;
  }

 private:
  unsigned head_ = ~0U;
  uint32_t size_ = 0;
};

[[gnu::always_inline]] inline PackedHashView::Pos PackedHashView::find_between(const Part& wanted, Pos from,
                                                                               Pos stop) const {
  // Names tend to differ at their ends, so the last byte is compared first.
  const uint8_t last = wanted.last_byte();
  Stride name_stride, value_stride;
  if (shares_names()) {
    const uint8_t* const list = names()->data();
    for (Pos at = from; at != stop;) {
      const uint32_t after = name_stride.step(list, at.name);
      if (list[after - 1] == last && wanted.is_stored_at(list + at.name)) return at;
      at = {value_stride.step(p_, at.record), after};
    }
    return stop;
  }
  for (uint32_t record = from.record; record != stop.record;) {
    const uint32_t at = after_deadline(record), value = name_stride.step(p_, at);
    if (p_[value - 1] == last && wanted.is_stored_at(p_ + at)) return {record};
    record = value_stride.step(p_, value);
  }
  return stop;
}

PackedHashView::Pos PackedHashView::find(Slice name) const {
  return name.size > kMaxBytes ? end() : find_between(Part(name), begin(), end());
}

PackedHashView::Pos PackedHashView::find(Slice name, Pos from) const {
  DCHECK(is_field(from));
  const Pos stop = end();
  if (name.size > kMaxBytes) return stop;
  const Part wanted(name);
  // Most often it is the very next field.
  if (const Pos at = next(from);
      at != stop &&
      wanted.is_stored_at(shares_names() ? names()->data() + at.name : p_ + after_deadline(at.record)))
    return at;
  if (const Pos at = find_between(wanted, from, stop); at != stop) return at;
  const Pos at = find_between(wanted, begin(), from);
  return at == from ? stop : at;
}

bool PackedHashView::is_field(Pos at) const {
  for (Pos field = begin(); field != end(); field = next(field)) {
    if (field == at) return field.name == at.name;
  }
  return false;
}

size_t PackedHashView::footprint() const {
  return mem_usable(p_) + (shares_names() ? names()->footprint_per_hash() : 0);
}

PackedHash PackedHash::make(size_t room) {
  PackedHash hash(mem_alloc(sizeof(Header) + room));
  hash.header() = Header(size_t{0}, sizeof(Header), false);
  return hash;
}

PackedHash PackedHash::copy_of(const PackedHashView& other) {
  PackedHash copy(mem_alloc(other.own_bytes()));
  memcpy(copy.p_, other.address(), other.own_bytes());
  if (copy.shares_names()) copy.names()->retain();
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
  hash.header() = Header(parts / 2, bytes, false);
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

size_t PackedHash::cost(std::span<const Slice> texts) {
  size_t bytes = 0;
  for (const Slice text : texts) bytes += Part(text).size();
  return bytes;
}

void PackedHash::destroy() const {
  if (shares_names()) names()->release();
  mem_free(p_);
}

std::string PackedHash::sharable_names() const {
  if (shares_names()) return {reinterpret_cast<const char*>(names()->data()), names()->bytes()};
  if (!may_offer_names()) return {};
  std::string list;
  for (Pos at = begin(); at != end(); at = next(at)) {
    list.append(reinterpret_cast<const char*>(p_) + at.record, skip(p_, at.record) - at.record);
  }
  if (list.size() < SharedNames::kMinBytes || list.size() > SharedNames::kMaxBytes) list.clear();
  return list;
}

void PackedHash::share_names(NameOrigin origin) {
  if (!may_offer_names()) return;
  uint8_t list[kMaxSharingBytes], rest[kMaxSharingBytes];
  uint8_t *list_end = list, *rest_end = rest;
  const uint8_t* const from = p_;
  const uint32_t stop = own_bytes();
  uint32_t copied = 0;
  for (uint32_t name = begin().record; name != stop; name = skip(from, copied)) {
    rest_end = copy_packed(rest_end, from + copied, name - copied);
    copied = skip(from, name);
    list_end = copy_packed(list_end, from + name, copied - name);
  }
  const auto list_bytes = static_cast<size_t>(list_end - list);
  if (list_bytes < SharedNames::kMinBytes || list_bytes > SharedNames::kMaxBytes) return;
  const SharedNames* const shared =
      SharedNames::offer({reinterpret_cast<const char*>(list), list_bytes}, size(), origin);
  if (shared == nullptr) return;
  copy_packed(rest_end, from + copied, stop - copied);
  mem_free(p_);
  const size_t total = stop - list_bytes;
  p_ = static_cast<uint8_t*>(memcpy(mem_alloc(total), rest, total));
  header() = Header(shared, total);
  CHECK(names() == shared);
}

PackedHash::Pos PackedHash::unshare_names(Pos at) {
  const Header unshared(size(), bytes(), false);
  auto* const start = static_cast<uint8_t*>(mem_alloc(unshared.bytes()));
  const uint8_t *const from = p_, *const list = names()->data();
  const uint32_t stop = own_bytes();
  uint8_t* to = start;
  uint32_t copied = 0;
  for (Pos field = begin(); field.record != stop;) {
    const uint32_t value = field.record, next_name = skip(list, field.name);
    to = copy_packed(to, from + copied, value - copied);
    to = copy_packed(to, list + field.name, next_name - field.name);
    copied = value;
    field = {skip(from, value), next_name};
  }
  copy_packed(to, from + copied, stop - copied);
  destroy();
  p_ = start;
  header() = unshared;
  return {at.record + at.name};
}

bool PackedHash::extend_shared_names(const Part& name) {
  SharedNames* const before = names();
  const size_t list_bytes = before->bytes() + name.size();
  if (list_bytes > SharedNames::kMaxBytes) return false;
  uint8_t list[SharedNames::kMaxBytes];
  name.write(copy_packed(list, before->data(), before->bytes()));
  const SharedNames* const after = SharedNames::find({reinterpret_cast<const char*>(list), list_bytes});
  if (after == nullptr) return false;
  header() = Header(after, own_bytes());
  before->release();
  return true;
}

uint8_t* PackedHash::resize(uint32_t at, size_t old_size, size_t new_size) {
  if (old_size == new_size) return p_ + at;
  DCHECK(at >= sizeof(Header) && at + old_size <= own_bytes());
  const size_t tail = own_bytes() - at - old_size;
  const size_t total = at + new_size + tail;
  CHECK(total <= UINT32_MAX);
  const size_t usable = mem_usable(p_);
  if (total > usable) p_ = static_cast<uint8_t*>(mem_realloc(p_, total));
  if (tail > 0) memmove(p_ + at + new_size, p_ + at + old_size, tail);
  header().resize(old_size, new_size);
  DCHECK(own_bytes() == total);
  if (new_size < old_size && total * 4 < usable * 3) p_ = static_cast<uint8_t*>(mem_realloc(p_, total));
  return p_ + at;
}

uint32_t PackedHash::make_dated() {
  if (header().dated()) return 0;
  DCHECK(!shares_names());
  resize(sizeof(Header), 0, sizeof(Deadlines));
  header().set_dated();
  deadlines() = {kNoExpiry, kNoExpiry};
  return sizeof(Deadlines);
}

void PackedHash::find_earliest(Pos from) {
  const int64_t old = deadlines().earliest;
  const uint32_t stop = own_bytes();
  int64_t least = kNoExpiry;
  uint32_t record = from.record;
  for (size_t left = header().count(); left > 0; left--) {
    if (record == stop) record = begin().record;
    const int64_t ms = deadline({record});
    if (ms == old) return;
    if (ms != kNoExpiry && (least == kNoExpiry || ms < least)) least = ms;
    record = skip(p_, skip(p_, after_deadline(record)));
  }
  deadlines().earliest = least;
}

void PackedHash::update_earliest(Pos at, int64_t before, int64_t after) {
  if (after != kNoExpiry && after <= earliest()) {
    deadlines().earliest = after;
  } else if (before != kNoExpiry && before == deadlines().earliest) {
    find_earliest(at);
  }
}

void PackedHash::append(Slice name, Slice value, int64_t deadline) {
  const Part name_part(name), value_part(value);
  CHECK(!name_part.lies_in(*this) && !value_part.lies_in(*this));
  if (shares_names() &&
      (deadline != kNoExpiry || bytes() + name_part.size() + value_part.size() > kMaxSharingBytes ||
       !extend_shared_names(name_part)))
    unshare_names();
  const bool named = !shares_names();
  const size_t size = (named ? name_part.size() : 0) + value_part.size();
  uint8_t* to;
  if (deadline == kNoExpiry) {
    to = resize(own_bytes(), 0, size);
  } else {
    const Part deadline_part = Part::of_deadline(deadline);
    make_dated();
    update_earliest(end(), kNoExpiry, deadline);
    to = deadline_part.write(resize(own_bytes(), 0, deadline_part.size() + size));
  }
  if (named) {
    to = name_part.write(to);
    header().recount(0, 1);
  }
  value_part.write(to);
}

PackedHash::Pos PackedHash::set_value(Pos at, Slice value) {
  const Part part(value);
  CHECK(!part.lies_in(*this));
  if (shares_names() && bytes() + part.size() > kMaxSharingBytes) at = unshare_names(at);
  const uint32_t old = value_at(at);
  const size_t old_size = skip(p_, old) - old;
  part.write(old_size == part.size() ? p_ + old : resize(old, old_size, part.size()));
  return at;
}

PackedHash::Pos PackedHash::set_deadline(Pos at, int64_t deadline) {
  const int64_t before = this->deadline(at);
  if (before == deadline) return at;
  if (shares_names()) at = unshare_names(at);
  const uint32_t record = at.record + make_dated();
  const Part part = Part::of_deadline(deadline);
  const size_t old_size = after_deadline(record) - record;
  part.write(old_size == part.size() ? p_ + record : resize(record, old_size, part.size()));
  update_earliest({record}, before, deadline);
  return {record};
}

void PackedHash::erase(Pos at) {
  if (shares_names()) at = unshare_names(at);
  const int64_t before = deadline(at);
  resize(at.record, next(at).record - at.record, 0);
  header().recount(1, 0);
  update_earliest(at, before, kNoExpiry);
}

void PackedHash::set_filed_ms(int64_t ms) {
  CHECK(header().dated() || ms == kNoExpiry);
  if (header().dated()) deadlines().filed_ms = ms;
}

}  // namespace kvasir
