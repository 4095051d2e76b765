#include "types/hash/packed_hash.h"

#include <algorithm>
#include <array>
#include <bit>
#include <utility>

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
    head[0] = static_cast<uint8_t>(size < kText16 ? size : size <= UINT16_MAX ? kText16 : kText32);
    head_size = size < kText16 ? 1 : size <= UINT16_MAX ? 3 : 5;
    memcpy(head + 1, &size, sizeof size);
  }
  // `kind` is the head byte for a number of one byte.
  static Part of_number(unsigned kind, int64_t v) {
    const auto size = static_cast<unsigned>(std::bit_width(static_cast<uint64_t>(v < 0 ? ~v : v))) / 8 + 1;
    Part part;
    part.head[0] = static_cast<uint8_t>(kind + size - 1);
    part.head_size = 1 + size;
    memcpy(part.head + 1, &v, sizeof v);
    return part;
  }
  static Part of_deadline(int64_t ms) { return ms == kNoExpiry ? Part() : of_number(kDeadline + 1, ms); }
  static Part of_common_deadline() {
    Part part;
    part.head[0] = kDeadline;
    part.head_size = 1;
    return part;
  }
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
      head_ = head == kText16 || head == kText32 ? ~0U : head;
    }
    return at + size_;
  }

 private:
  unsigned head_ = ~0U;
  uint32_t size_ = 0;
};

// find_between() for a hash with shared names and Deadlines.
[[gnu::noinline]] PackedHashView::Pos PackedHashView::find_among_dated(const Part& wanted, Pos from,
                                                                       Pos stop) const {
  const uint8_t last = wanted.last_byte();
  const uint8_t* const list = names()->data();
  Stride name_stride, value_stride;
  for (Pos at = from; at != stop;) {
    const uint32_t after = name_stride.step(list, at.name);
    const bool is_absent = p_[at.record] == kAbsent;
    if (list[after - 1] == last && wanted.is_stored_at(list + at.name)) return is_absent ? stop : at;
    at = {is_absent ? at.record + 1 : value_stride.step(p_, after_deadline(at.record)), after};
  }
  return stop;
}

[[gnu::always_inline]] inline PackedHashView::Pos PackedHashView::find_between(const Part& wanted, Pos from,
                                                                               Pos stop) const {
  // Names tend to differ at their ends, so the last byte is compared first.
  const uint8_t last = wanted.last_byte();
  Stride name_stride, value_stride;
  if (shares_names()) {
    // A copy keeps the caller's Part in registers.
    if (header().dated()) return find_among_dated(Part(wanted), from, stop);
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
  return name.size > kMaxBytes ? end() : find_between(Part(name), {first_record()}, end());
}

PackedHashView::Pos PackedHashView::find(Slice name, Pos from) const {
  DCHECK(is_field(from));
  const Pos stop = end();
  if (name.size > kMaxBytes) return stop;
  const Part wanted(name);
  // Most often it is the very next field.
  if (const Pos at = after_record(from);
      at != stop &&
      (shares_names() ? p_[at.record] != kAbsent && wanted.is_stored_at(names()->data() + at.name)
                      : wanted.is_stored_at(p_ + after_deadline(at.record))))
    return at;
  if (const Pos at = find_between(wanted, from, stop); at != stop) return at;
  const Pos at = find_between(wanted, {first_record()}, from);
  return at == from ? stop : at;
}

bool PackedHashView::is_field(Pos at) const {
  for (Pos field = begin(); field != end(); field = next(field)) {
    if (field == at) return field.name == at.name;
  }
  return false;
}

bool PackedHashView::is_consistent() const {
  size_t fields = 0, dated = 0, marked = 0;
  int64_t least = kNever;
  Pos after_last{first_record()};
  for (Pos at = begin(); at != end(); at = next(at), fields++) {
    after_last = after_record(at);
    if (deadline(at) == kNoExpiry) continue;
    dated++;
    marked += p_[at.record] == kDeadline ? 1 : 0;
    least = std::min(least, deadline(at));
  }
  return fields == size() && after_last == end() && least == earliest() && has_deadlines() == (dated > 0) &&
         marked == common_count() && (marked == 0 || marked == dated) && (shares_names() || absent() == 0);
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
    const uint32_t name = after_deadline(at.record);
    list.append(reinterpret_cast<const char*>(p_) + name, skip(p_, name) - name);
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
  const bool dated = header().dated();
  for (uint32_t name = first_record(); name != stop; name = skip(from, copied)) {
    if (dated) name = after_deadline(name);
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
  header() = Header(shared, total, dated);
  CHECK(names() == shared);
}

bool PackedHash::share_wider_names(size_t max_bytes) {
  const std::string own = shares_names() ? std::string() : sharable_names();
  const size_t fields = size(), header_cost = header().dated() ? 0 : sizeof(Deadlines);
  if (own.size() <= header_cost + SharedNames::kMinBytes) return false;
  if (SharedNames* const exact = SharedNames::find(own)) {
    exact->release();
    return false;
  }
  std::array<Slice, SharedNames::kMaxCount> parts;
  // skip() cannot read `own`, which has no header before it.
  Pos field = begin();
  for (size_t i = 0, at = 0; i < fields; at += parts[i++].size, field = next(field)) {
    const uint32_t name = after_deadline(field.record);
    parts[i] = {own.data() + at, skip(p_, name) - name};
  }
  SharedNames* const wider =
      SharedNames::offer_wider(std::span(parts).first(fields), own.size() - header_cost);
  if (wider == nullptr) return false;
  const size_t most = own_bytes() + header_cost - own.size() + wider->count() - fields;
  if (most + wider->bytes() > std::min(max_bytes, kMaxSharingBytes)) {
    wider->release();
    return false;
  }
  make_dated();
  auto* const start = static_cast<uint8_t*>(mem_alloc(most));
  uint8_t* to = copy_packed(start, p_, first_record());
  const char* const list = reinterpret_cast<const char*>(wider->data());
  uint32_t listed = 0;
  for (uint32_t record = first_record(), i = 0; i < fields; i++) {
    for (;; *to++ = kAbsent) {
      const uint32_t from = std::exchange(listed, skip(wider->data(), listed));
      if (Slice(list + from, listed - from) == parts[i]) break;
    }
    const uint32_t name = after_deadline(record), value = skip(p_, name), next = skip(p_, value);
    to = copy_packed(copy_packed(to, p_ + record, name - record), p_ + value, next - value);
    record = next;
  }
  const auto total = static_cast<size_t>(to - start);
  mem_free(std::exchange(p_, static_cast<uint8_t*>(mem_realloc(start, total))));
  header() = Header(wider, total, true);
  deadlines().absent = static_cast<uint8_t>(wider->count() - fields);
  DCHECK(is_consistent());
  return true;
}

PackedHash::Pos PackedHash::unshare_names(Pos at) {
  const bool dated = header().dated();
  auto* const start = static_cast<uint8_t*>(mem_alloc(bytes()));
  const uint8_t *const from = p_, *const list = names()->data();
  const uint32_t stop = own_bytes();
  uint8_t* to = start;
  uint32_t copied = 0, dropped = 0;
  for (Pos field{first_record()}; field.record != stop;) {
    const uint32_t next_name = skip(list, field.name);
    if (dated && from[field.record] == kAbsent) {
      to = copy_packed(to, from + copied, field.record - copied);
      if (field.record < at.record) dropped += 1 + next_name - field.name;
      copied = field.record + 1;
      field = {copied, next_name};
      continue;
    }
    const uint32_t value = after_deadline(field.record);
    to = copy_packed(to, from + copied, value - copied);
    to = copy_packed(to, list + field.name, next_name - field.name);
    copied = value;
    field = {skip(from, value), next_name};
  }
  to = copy_packed(to, from + copied, stop - copied);
  const Header unshared(size(), static_cast<size_t>(to - start), dated);
  destroy();
  p_ = start;
  header() = unshared;
  if (absent() > 0) {
    deadlines().absent = 0;
    p_ = static_cast<uint8_t*>(mem_realloc(p_, own_bytes()));
  }
  return {at.record + at.name - dropped};
}

PackedHash::Pos PackedHash::write_out_deadlines(Pos at) {
  const Part part = Part::of_deadline(deadlines().earliest);
  const size_t growth = part.size() - 1, added = deadlines().common * growth;
  auto* const start = static_cast<uint8_t*>(mem_alloc(own_bytes() + added));
  uint8_t* to = start;
  uint32_t copied = 0;
  Pos moved = at;
  for (Pos field = begin(); field != end(); field = next(field)) {
    if (p_[field.record] != kDeadline) continue;
    to = part.write(copy_packed(to, p_ + copied, field.record - copied));
    copied = field.record + 1;
    if (field.record < at.record) moved.record += static_cast<uint32_t>(growth);
  }
  copy_packed(to, p_ + copied, own_bytes() - copied);
  mem_free(std::exchange(p_, start));
  header().resize(0, added);
  deadlines().common = 0;
  return moved;
}

PackedHash::Pos PackedHash::restore_absent(const Part& name, size_t record_size) {
  const uint8_t* const list = names()->data();
  Pos at{first_record()};
  uint32_t unrecorded = 0;  // absent fields between end() and the name
  while (!name.is_stored_at(list + at.name)) {
    at.name = skip(list, at.name);
    if (at.name == names()->bytes()) return {0};
    if (at == end()) {
      unrecorded++;
    } else {
      at.record = p_[at.record] == kAbsent ? at.record + 1 : skip(p_, value_at(at));
    }
  }
  DCHECK(at == end() || p_[at.record] == kAbsent);
  memset(resize(at.record, at == end() ? 0 : 1, unrecorded + record_size), kAbsent, unrecorded);
  deadlines().absent--;
  return {at.record + unrecorded, at.name};
}

void PackedHash::note_absent(size_t fields) {
  deadlines().absent += static_cast<uint8_t>(fields);
  uint32_t used = first_record();
  for (Pos at = begin(); at != end(); at = next(at)) used = after_record(at).record;
  resize(used, own_bytes() - used, 0);
}

bool PackedHash::extend_shared_names(const Part& name) {
  SharedNames* const before = names();
  const size_t list_bytes = before->bytes() + name.size();
  if (list_bytes > SharedNames::kMaxBytes) return false;
  uint8_t list[SharedNames::kMaxBytes];
  name.write(copy_packed(list, before->data(), before->bytes()));
  const SharedNames* const after = SharedNames::find({reinterpret_cast<const char*>(list), list_bytes});
  if (after == nullptr) return false;
  header() = Header(after, own_bytes(), header().dated());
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
  resize(sizeof(Header), 0, sizeof(Deadlines));
  header().set_dated();
  deadlines() = {};
  return sizeof(Deadlines);
}

void PackedHash::find_earliest(Pos from) {
  if (deadlines().common > 0) return;
  const int64_t old = deadlines().earliest;
  const uint32_t stop = own_bytes();
  const bool named = !shares_names();
  int64_t least = kNoExpiry;
  uint32_t record = from.record;
  for (size_t left = size(); left > 0; left--) {
    if (record >= stop) record = first_record();
    while (p_[record] == kAbsent) record++;
    const int64_t ms = deadline({record});
    if (ms == old) return;
    if (ms != kNoExpiry && (least == kNoExpiry || ms < least)) least = ms;
    record = skip(p_, after_deadline(record));
    if (named) record = skip(p_, record);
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
  if (shares_names()) {
    const bool fits = bytes() + name_part.size() + value_part.size() <= kMaxSharingBytes;
    if (fits && absent() > 0) {
      if (const Pos at = restore_absent(Part(name), value_part.size()); at.record != 0) {
        value_part.write(p_ + at.record);
        set_deadline(at, deadline);
        return;
      }
    }
    if (!fits || absent() > 0 || !extend_shared_names(name_part)) unshare_names();
  }
  const bool named = !shares_names();
  const Pos at = end();
  uint8_t* to = resize(at.record, 0, (named ? name_part.size() : 0) + value_part.size());
  if (named) {
    to = name_part.write(to);
    header().recount(0, 1);
  }
  value_part.write(to);
  if (deadline != kNoExpiry) set_deadline(at, deadline);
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
  at.record += make_dated();
  if (deadlines().common > 0 && deadline != kNoExpiry) {
    if (before != kNoExpiry && deadlines().common == 1) {
      set_common_deadline(deadline);
      return at;
    }
    if (deadline != deadlines().earliest || deadlines().common == UINT8_MAX) at = write_out_deadlines(at);
  }
  const bool common = deadlines().common > 0 || deadlines().earliest == kNoExpiry;
  const Part part =
      common && deadline != kNoExpiry ? Part::of_common_deadline() : Part::of_deadline(deadline);
  const size_t old_size = after_deadline(at.record) - at.record;
  part.write(old_size == part.size() ? p_ + at.record : resize(at.record, old_size, part.size()));
  if (common) deadline == kNoExpiry ? deadlines().common-- : deadlines().common++;
  update_earliest(at, before, deadline);
  return at;
}

void PackedHash::set_common_deadline(int64_t deadline) {
  CHECK(common_count() > 0 && deadline != kNoExpiry);
  deadlines().earliest = deadline;
}

void PackedHash::erase(Pos at) {
  if (shares_names() && !header().dated()) at = unshare_names(at);
  const int64_t before = deadline(at);
  if (p_[at.record] == kDeadline) deadlines().common--;
  const uint32_t size = after_record(at).record - at.record;
  if (shares_names()) {
    *resize(at.record, size, 1) = kAbsent;
    note_absent(1);
  } else {
    resize(at.record, size, 0);
    header().recount(1, 0);
  }
  update_earliest(at, before, kNoExpiry);
}

void PackedHash::set_filed_ms(int64_t ms) {
  CHECK(header().dated() || ms == kNoExpiry);
  if (header().dated()) deadlines().filed_ms = ms;
}

}  // namespace kvasir
