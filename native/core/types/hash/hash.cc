#include "types/hash/hash.h"

#include <algorithm>
#include <bitset>
#include <limits>

#include "base/check.h"
#include "base/memory/alloc.h"
#include "base/threads/time_slice.h"
#include "types/defrag.h"
#include "types/table_walk.h"

namespace kvasir {

namespace {

static_assert(PackedHash::kNever == DeadlineTree::kNever);

bool is_big(CollectionView c) { return c.encoding == Encoding::kHashtable; }
BigHash& big(const Collection& c) { return *static_cast<BigHash*>(c.data); }
const BigHash& big(CollectionView c) { return *static_cast<const BigHash*>(c.data); }
PackedHash packed(const Collection& c) { return PackedHash(c.data); }
PackedHashView packed(CollectionView c) { return PackedHashView(c.data); }

// Precondition: the field is new.
void big_insert(BigHash& h, HashField* f) {
  h.dict.insert_new(f, hash_bytes(f->field()));
  if (f->has_deadline()) h.deadlines.add(f);
}

// Updates the deadline index after a change. `before` is the field's old address, which may have been freed.
void reindex(BigHash& h, const HashField* before, int64_t had, HashField* f, int64_t deadline) {
  if (f == before && had == deadline) return;
  if (had != kNoExpiry) h.deadlines.remove(before, had);
  if (deadline != kNoExpiry) h.deadlines.add(f);
}

bool too_many(const EncodingLimits& limits, size_t fields) {
  return fields > static_cast<size_t>(limits.hash_max_listpack_entries);
}
bool too_long(const EncodingLimits& limits, size_t bytes) {
  return bytes > static_cast<size_t>(limits.hash_max_listpack_value);
}
bool fits_packed_table(size_t fields, size_t bytes) {
  return fields <= kPackedTableFields && bytes <= kPackedTableBytes;
}

// Stores a PackedHash after a change, and converts it if it is over the limits of kPackedTable.
void store_packed(Collection* c, const PackedHash& hash) {
  DCHECK(c->encoding != Encoding::kPackedTable || hash.is_consistent());
  c->data = hash.data();
  if (c->encoding == Encoding::kPackedTable && !fits_packed_table(hash.size(), hash.bytes())) hash_to_big(c);
}

[[gnu::always_inline]] inline bool read_packed(const PackedHashView& hash, PackedHash::Pos at,
                                               const FieldClock& clock, HashValue* out) {
  const int64_t deadline = hash.deadline(at);
  if (clock.hides(deadline)) return false;
  out->deadline = deadline;
  out->buffer = nullptr;
  hash.read_value(at, out);
  return true;
}

HashStored set_packed(Collection* c, FieldSearch& search, const EncodingLimits& limits, Slice field,
                      Slice value, int64_t deadline, bool keep, const FieldClock& clock) {
  PackedHash hash = packed(*c);
  if (!search.find_or_prepare(hash, field)) {
    hash.append(field, value, deadline);
    const size_t fields = hash.size();
    store_packed(c, hash);
    if (too_many(limits, fields)) hash_to_big(c);
    return HashStored::kAdded;
  }
  PackedHash::Pos at = search.last();
  const int64_t had = hash.deadline(at);
  const bool past = clock.past(had);
  at = hash.set_value(at, value);
  if (had != deadline && (!keep || past)) at = hash.set_deadline(at, deadline);
  search.moved_to(at);
  store_packed(c, hash);
  return past ? HashStored::kRevived : HashStored::kUpdated;
}

}  // namespace

// ------------------------------------------------------------------ creation and conversion

Collection hash_make_big(size_t fields) {
  auto* h = new (mem_alloc(sizeof(BigHash))) BigHash;
  h->dict.try_expand(fields);
  return {Encoding::kHashtable, h};
}

Collection hash_make_table(const EncodingLimits& limits, size_t fields, size_t room) {
  if (too_many(limits, fields) || !fits_packed_table(fields, room)) return hash_make_big(fields);
  return {Encoding::kPackedTable, PackedHash::make(room).data()};
}

Collection hash_make(const EncodingLimits& limits, size_t fields, size_t longest, size_t room) {
  if (too_many(limits, fields) || too_long(limits, longest) || room > PackedHash::kMaxBytes) {
    return hash_make_table(limits, fields, room);
  }
  return {Encoding::kPackedListpack, PackedHash::make(room).data()};
}

Collection hash_of_listpack(const ListpackView& lp, const EncodingLimits& limits) {
  const size_t fields = lp.size() / 2;
  if (!too_many(limits, fields) && lp.bytes() <= PackedHash::kMaxBytes) {
    return {Encoding::kPackedListpack, PackedHash::of_listpack(lp).data()};
  }
  const Collection c = hash_make_big(fields);
  char field_digits[kInt64Chars + 1], value_digits[kInt64Chars + 1];
  for (Listpack::Pos at = Listpack::kHeader; at != lp.end_pos();) {
    const Slice field = lp.take(&at).str(field_digits);
    big_insert(big(c), HashField::make(field, {lp.take(&at).str(value_digits)}, kNoExpiry));
  }
  return c;
}

void hash_to_big(Collection* c) {
  if (is_big(*c)) return;
  const Collection to = hash_make_big(hash_size(*c));
  char digits[kInt64Chars + 1];
  hash_for_each(*c, {}, [&](const Slice& field, const HashValue& value) {
    big_insert(big(to), HashField::make(field, {value.str(digits)}, value.deadline));
  });
  big(to).filed_ms = hash_filed_ms(*c);
  packed(*c).destroy();
  *c = to;
}

void hash_to_table(Collection* c) {
  if (c->encoding != Encoding::kPackedListpack) return;
  c->encoding = Encoding::kPackedTable;
  store_packed(c, packed(*c));
}

void hash_expect(Collection* c, const EncodingLimits& limits, size_t fields, size_t longest, size_t bytes) {
  if (is_big(*c)) return;
  if (too_many(limits, fields)) {
    hash_to_big(c);
    big(*c).dict.try_expand(fields);
  } else if (too_long(limits, longest) || !packed(*c).fits(bytes)) {
    hash_to_table(c);
  }
}

void hash_share_names(Collection* c, Slice field, uint64_t identity) {
  if (is_big(*c)) return;
  PackedHash hash = packed(*c);
  if (!hash.may_offer_names()) return;
  if (hash.size() <= 1 && field.size < SharedNames::kMinBytes) return;
  if (!SharedNames::may_repeat(field, hash.size(), identity)) return;
  hash.share_names();
  c->data = hash.data();
}

void hash_share_loaded_names(Collection* c, bool was_table) {
  if (is_big(*c)) return;
  PackedHash hash = packed(*c);
  if (was_table && hash.share_wider_names(kPackedTableBytes)) {
    c->encoding = Encoding::kPackedTable;
  } else {
    hash.share_names(NameOrigin::kLoad);
  }
  c->data = hash.data();
}

bool hash_has_absent_fields(CollectionView c) { return !is_big(c) && packed(c).absent() > 0; }

size_t hash_size(CollectionView c) { return is_big(c) ? big(c).dict.size() : packed(c).size(); }
bool hash_has_deadlines(CollectionView c) {
  return is_big(c) ? !big(c).deadlines.empty() : packed(c).has_deadlines();
}

// ------------------------------------------------------------------ one field

bool hash_get(CollectionView c, Slice field, const FieldClock& clock, HashValue* out, uint64_t hash) {
  if (is_big(c)) {
    const HashField* f = big(c).dict.find(field, hash_bytes(field, hash));
    if (f == nullptr) return false;
    const int64_t deadline = f->deadline();
    if (clock.hides(deadline)) return false;
    out->deadline = deadline;
    out->is_int = false;
    out->text = f->value();
    out->buffer = f->buffer();
    return true;
  }
  const PackedHashView small = packed(c);
  const PackedHash::Pos at = small.find(field);
  return at != small.end() && read_packed(small, at, clock, out);
}

bool hash_get(CollectionView c, FieldSearch& search, Slice field, const FieldClock& clock, HashValue* out,
              uint64_t hash) {
  if (is_big(c)) return hash_get(c, field, clock, out, hash);
  const PackedHashView small = packed(c);
  return search.find(small, field) && read_packed(small, search.last(), clock, out);
}

HashStored hash_set(Collection* c, FieldSearch& search, const EncodingLimits& limits, Slice field,
                    const HashInput& value, int64_t deadline, bool keep, const FieldClock& clock,
                    uint64_t hash) {
  if (!is_big(*c)) {
    const size_t longest = std::max(field.size, value.text.size);
    if (deadline != kNoExpiry || too_long(limits, longest) ||
        !packed(*c).fits(field.size + value.text.size)) {
      hash_to_table(c);
    }
    // A BigHash shares a long value with requests and replies instead of copying it.
    if (c->encoding == Encoding::kPackedTable && longest > HashField::kMaxEmbedded) hash_to_big(c);
    if (!is_big(*c)) return set_packed(c, search, limits, field, value.text, deadline, keep, clock);
  }
  BigHash& h = big(*c);
  Dict<HashFieldTraits>::InsertPoint room;
  hash = hash_bytes(field, hash);
  auto slot = h.dict.find_or_prepare(field, hash, &room);
  if (!slot) {
    HashField* f = HashField::make(field, value, deadline);
    h.dict.insert_at(room, f);
    h.walks.after_change(f, hash);
    if (deadline != kNoExpiry) h.deadlines.add(f);
    return HashStored::kAdded;
  }
  CHECK(slot);
  HashField* const before = slot.get();
  const int64_t had = before->deadline();
  const bool past = clock.past(had);
  if (keep && !past) deadline = had;
  h.walks.before_change(before, hash);
  h.dict.reweigh(before->value().size, value.text.size);
  HashField* const f = HashField::assign(before, value, deadline);
  if (f != before) slot.set(f);
  h.walks.after_change(f, hash);
  reindex(h, before, had, f, deadline);
  return past ? HashStored::kRevived : HashStored::kUpdated;
}

bool hash_remove(Collection* c, Slice field, const FieldClock& clock, uint64_t hash) {
  if (!is_big(*c)) {
    PackedHash small = packed(*c);
    const PackedHash::Pos at = small.find(field);
    if (at == small.end() || clock.hides(small.deadline(at))) return false;
    small.erase(at);
    DCHECK(small.is_consistent());
    c->data = small.data();
    return true;
  }
  BigHash& h = big(*c);
  hash = hash_bytes(field, hash);
  const auto slot = h.dict.find_slot(field, hash);
  if (!slot) return false;
  HashField* const f = slot.get();
  const int64_t deadline = f->deadline();
  if (clock.hides(deadline)) return false;
  h.walks.before_change(f, hash);
  h.dict.erase_slot(slot);
  if (deadline != kNoExpiry) h.deadlines.remove(f, deadline);
  HashField::destroy(f);
  return true;
}

void hash_redate(Collection* c, FieldSearch& search, Slice field, int64_t deadline) {
  hash_to_table(c);
  if (!is_big(*c)) {
    PackedHash small = packed(*c);
    DCHECK(search.last() == small.find(field));
    search.moved_to(small.set_deadline(search.last(), deadline));
    return store_packed(c, small);
  }
  BigHash& h = big(*c);
  const uint64_t hash = hash_bytes(field);
  auto slot = h.dict.find_slot(field, hash);
  HashField* const before = slot.get();
  const int64_t had = before->deadline();
  if (had == deadline) return;
  h.walks.before_change(before, hash);
  HashField* const f = HashField::redate(before, deadline);
  if (f != before) slot.set(f);
  h.walks.after_change(f, hash);
  reindex(h, before, had, f, deadline);
}

// ------------------------------------------------------------------ deadlines

int64_t hash_common_deadline(CollectionView c, std::span<const Slice> fields, size_t step,
                             const FieldClock& clock) {
  if (c.encoding != Encoding::kPackedTable) return kNoExpiry;
  const PackedHashView hash = packed(c);
  if (hash.common_count() * step != fields.size()) return kNoExpiry;
  if (clock.past(hash.earliest()) || clock.hides(hash.earliest())) return kNoExpiry;
  FieldSearch search;
  std::bitset<kPackedTableBytes> named;  // by position
  for (size_t i = 0; i < fields.size(); i += step) {
    if (!search.find(hash, fields[i]) || hash.deadline(search.last()) == kNoExpiry) return kNoExpiry;
    const uint32_t record = search.last().record;
    DCHECK(record < named.size());
    if (named[record]) return kNoExpiry;
    named[record] = true;
  }
  return hash.earliest();
}

void hash_redate_common(const Collection& c, int64_t deadline) { packed(c).set_common_deadline(deadline); }

size_t hash_take_due(Collection* c, int64_t time, HashField** out, size_t max) {
  if (!is_big(*c)) {
    PackedHash small = packed(*c);
    char digits[kInt64Chars + 1];
    const size_t n = small.erase_due(time, max, [&](const PackedHash::Record& record) {
      *out++ = HashField::make(record.name.str(digits), {}, kNoExpiry);
    });
    DCHECK(small.is_consistent());
    // A write keeps some room for the next one, but an expiry gives it all back.
    c->data = n > 0 ? mem_realloc(small.data(), small.own_bytes()) : small.data();
    return n;
  }
  BigHash& h = big(*c);
  const size_t n = h.deadlines.take_before(time, out, max);
  for (size_t i = 0; i < n; i++) {
    const Slice field = out[i]->field();
    const uint64_t hash = hash_bytes(field);
    h.walks.before_change(out[i], hash);
    h.dict.erase(field, hash);
  }
  return n;
}

int64_t hash_earliest_deadline(CollectionView c) {
  return is_big(c) ? big(c).deadlines.earliest() : packed(c).earliest();
}

void hash_set_filed_ms(const Collection& c, int64_t ms) {
  if (is_big(c)) {
    big(c).filed_ms = ms;
  } else {
    packed(c).set_filed_ms(ms);
  }
}

// ------------------------------------------------------------------ CollectionOps

namespace {

// Copies hidden (expired) fields too: they then expire in the copy as in the original, here and on replicas.
Collection duplicate(CollectionView c) {
  if (!is_big(c)) return {c.encoding, PackedHash::copy_of(packed(c)).data()};
  const BigHash& h = big(c);
  const Collection copy = hash_make_big(h.dict.size());
  Dict<HashFieldTraits>::ConstIterator it(h.dict);
  YieldPoints points;
  while (const HashField* f = it.next()) {
    big_insert(big(copy), HashField::copy_of(*f));
    points.pass();
  }
  return copy;
}

void destroy(Collection c) {
  if (!is_big(c)) return packed(c).destroy();
  BigHash& h = big(c);
  h.dict.clear([](HashField* f) { HashField::destroy(f); });
  h.~BigHash();
  mem_free(&h);
}

size_t free_effort(CollectionView c) { return is_big(c) ? big(c).dict.size() : 1; }

size_t bytes(CollectionView c, size_t samples) {
  if (!is_big(c)) return packed(c).footprint();
  const BigHash& h = big(c);
  size_t sum = mem_usable(c.data) + h.dict.mem_bytes() + h.deadlines.bytes();
  size_t measured = 0, seen = 0;
  Dict<HashFieldTraits>::ConstIterator it(h.dict);
  for (const HashField* f; seen < samples && (f = it.next()) != nullptr; seen++) measured += f->footprint();
  if (seen > 0) {
    sum += static_cast<size_t>(static_cast<double>(measured) / static_cast<double>(seen) *
                               static_cast<double>(h.dict.size()));
  }
  return sum;
}

size_t big_charge(const BigHash& h, size_t text_bytes) {
  constexpr size_t kFieldCharge = 28;
  return sizeof h + h.dict.size() * kFieldCharge + text_bytes;
}
size_t charge(CollectionView c) {
  return is_big(c) ? big_charge(big(c), big(c).dict.weight()) : packed(c).bytes_in_use();
}
size_t recount(CollectionView c) {
  DCHECK(is_big(c) || packed(c).is_consistent());
  return is_big(c) ? big_charge(big(c), big(c).dict.recount_weight()) : charge(c);
}

void mix_at(CollectionView c, int64_t time, Sha1::Digest* digest) {
  char tmp[kInt64Chars + 1];
  FieldClock clock;
  clock.hidden_before = time;
  hash_for_each(c, clock, [&](const Slice& field, const HashValue& value) {
    Sha1::Digest one{};
    digest_mix(&one, field);
    digest_mix(&one, value.str(tmp));
    digest_xor(digest, {reinterpret_cast<const char*>(one.data()), one.size()});
  });
}

void mix(CollectionView c, Sha1::Digest* digest) { mix_at(c, std::numeric_limits<int64_t>::min(), digest); }

size_t walk_effort(CollectionView c) { return is_big(c) ? big(c).dict.size() : 0; }

std::unique_ptr<CollectionWalk> open_walk(const Collection& c) {
  return std::make_unique<HashWalk>(&big(c).walks, &big(c).dict);
}

bool walked(CollectionView c) { return is_big(c) && big(c).walks; }

bool table_stats(CollectionView c, bool chains, std::string* out) {
  if (!is_big(c)) return false;
  big(c).dict.stats(out, chains);
  return true;
}

void prefetch_field(CollectionView c, uint64_t hash, unsigned step) {
  if (hash == 0 || !is_big(c)) return;
  step == 0 ? big(c).dict.prefetch_bucket(hash) : big(c).dict.prefetch_elem(hash);
}

}  // namespace

const CollectionOps kHashOps = {hash_size, duplicate,   destroy,     free_effort,    bytes,
                                charge,    recount,     mix,         walk_effort,    open_walk,
                                walked,    hash_defrag, table_stats, prefetch_field, mix_at};

}  // namespace kvasir
