// Hashes: fields with a value each, and perhaps a deadline.
//
// A small hash is a PackedHash (types/hash/packed_hash.h). A big one is a Dict of fields
// (types/hash/hash_field.h) with an index of those that have a deadline (types/hash/deadline_index.h).
// The encoding also records what Valkey would use, which decides OBJECT ENCODING and the RDB type:
//
//   kPackedListpack   PackedHash   "listpack": within hash-max-listpack-*, and never had a deadline
//   kPackedTable      PackedHash   "hashtable", but within kPackedTableFields and kPackedTableBytes
//   kHashtable        BigHash      "hashtable"
//
// A hash is only ever converted to an encoding further down this list. So a scan that got a cursor from a
// BigHash continues in a BigHash.
//
// An expired field is hidden until the expiry cycle removes it (keyspace/field_expiry.cc): it is not found,
// visited or removed, but hash_size() counts it. The caller's FieldClock gives the current time.
//
// A hash may be empty while a command works on it; no key holds an empty one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>

#include "base/hashing/hash.h"
#include "base/math/rng.h"
#include "base/prefetch.h"
#include "dict/dict.h"
#include "types/collection_walk.h"
#include "types/hash/deadline_index.h"
#include "types/hash/field_search.h"
#include "types/hash/hash_field.h"
#include "types/hash/packed_hash.h"
#include "types/listpack.h"
#include "types/type.h"

namespace kvasir {

struct HashFieldTraits {
  using Elem = HashField*;
  static Slice key(Elem f) { return f->field(); }
  static uint64_t hash(Slice s) { return hash_bytes(s); }
  static void prefetch(const HashField* f) { prefetch_small(f); }
  static size_t weight(const HashField* f) { return f->field().size + f->value().size; }
};

template <class Traits>
class TableWalk;
using HashWalk = TableWalk<HashFieldTraits>;

struct FieldDeadlines {
  static int64_t deadline(const HashField* f) { return f->deadline(); }
};

struct BigHash {
  Dict<HashFieldTraits> dict;
  DeadlineIndex<HashField, FieldDeadlines> deadlines;
  int64_t filed_ms = kNoExpiry;  // see hash_filed_ms()
  Walks<HashWalk> walks;
};

// A value that is read; valid until the hash changes.
struct HashValue : ListpackItem {
  HashValue() = default;
  explicit HashValue(const HashField& f) : buffer(f.buffer()), deadline(f.deadline()) { text = f.value(); }
  explicit HashValue(const PackedHash::Record& r) : ListpackItem(r.value), deadline(r.deadline) {}
  const StrBuf* buffer = nullptr;  // holds the text if it is long
  int64_t deadline = kNoExpiry;
};

enum class HashStored : uint8_t {
  kAdded,
  kUpdated,
  kRevived,  // overwrote an expired field; counts as added
};

// Every access to a PackedHash is a linear search. These limits bound the size of a kPackedTable, to which no
// config parameter applies.
inline constexpr size_t kPackedTableFields = 128, kPackedTableBytes = 4096;

// An empty hash in the encoding for `fields` fields with names and values of at most `longest` bytes. A
// PackedHash reserves `room` bytes.
Collection hash_make(const EncodingLimits& limits, size_t fields, size_t longest, size_t room = 0);
// As hash_make(), but the encoding is always reported as hashtable.
Collection hash_make_table(const EncodingLimits& limits, size_t fields, size_t room = 0);
// An empty BigHash with room for `fields` fields.
Collection hash_make_big(size_t fields);
// Converts a listpack of distinct fields, each followed by its value. The lengths of fields and values do not
// affect the encoding.
Collection hash_of_listpack(const ListpackView& lp, const EncodingLimits& limits);
// Converts the encoding ahead of adding `fields` fields, with strings of up to `longest` bytes and `bytes`
// bytes in total.
void hash_expect(Collection* c, const EncodingLimits& limits, size_t fields, size_t longest, size_t bytes);
// Converts the hash to an encoding that OBJECT ENCODING reports as hashtable.
void hash_to_table(Collection* c);
void hash_to_big(Collection* c);
// Lets a packed hash share its names with other hashes, after fields were added or removed. `field` is the
// last of those, and `identity` a hash of the key.
void hash_share_names(Collection* c, Slice field, uint64_t identity);
// The same for a hash that has just been loaded (NameOrigin::kLoad). `was_table`: it was saved as a
// hashtable, so fields may have expired. If it gets their names back as absent fields, it is one again.
void hash_share_loaded_names(Collection* c, bool was_table = false);
// Whether fields have left a hash whose shared names still list them.
bool hash_has_absent_fields(CollectionView c);

// Null unless it is a BigHash.
inline const Dict<HashFieldTraits>* hash_dict(CollectionView c) {
  return c.encoding == Encoding::kHashtable ? &static_cast<const BigHash*>(c.data)->dict : nullptr;
}
// Includes hidden (expired) fields.
size_t hash_size(CollectionView c);
bool hash_has_deadlines(CollectionView c);

// In these functions, `hash` is the field's precomputed hash, or 0. Returns false and leaves *out unchanged
// if the field does not exist.
bool hash_get(CollectionView c, Slice field, const FieldClock& clock, HashValue* out, uint64_t hash = 0);
// The same as one of a series of accesses.
bool hash_get(CollectionView c, FieldSearch& search, Slice field, const FieldClock& clock, HashValue* out,
              uint64_t hash = 0);
inline bool hash_exists(CollectionView c, Slice field, const FieldClock& clock, uint64_t hash = 0) {
  HashValue unused;
  return hash_get(c, field, clock, &unused, hash);
}
// Sets a field and its deadline. With `keep`, an existing unexpired field keeps its deadline.
HashStored hash_set(Collection* c, FieldSearch& search, const EncodingLimits& limits, Slice field,
                    const HashInput& value, int64_t deadline, bool keep, const FieldClock& clock,
                    uint64_t hash = 0);
inline HashStored hash_set(Collection* c, const EncodingLimits& limits, Slice field, const HashInput& value,
                           int64_t deadline, bool keep, const FieldClock& clock) {
  FieldSearch search;
  return hash_set(c, search, limits, field, value, deadline, keep, clock);
}
bool hash_remove(Collection* c, Slice field, const FieldClock& clock, uint64_t hash = 0);
// Gives a field another deadline. Precondition: hash_get() has just found the field with `search`.
void hash_redate(Collection* c, FieldSearch& search, Slice field, int64_t deadline);
// If a packed hash has one deadline, which has not passed, and every `step`th of `fields` names exactly the
// fields that have it, returns that deadline. Otherwise returns kNoExpiry.
int64_t hash_common_deadline(CollectionView c, std::span<const Slice> fields, size_t step,
                             const FieldClock& clock);
// Changes that deadline at once. One hash_redate() for each field would store a deadline in each.
void hash_redate_common(const Collection& c, int64_t deadline);

// Removes up to `max` fields whose deadline is before `time`. The caller must destroy them, and may read only
// their names.
size_t hash_take_due(Collection* c, int64_t time, HashField** out, size_t max);
// The earliest deadline; DeadlineTree::kNever if there is none.
int64_t hash_earliest_deadline(CollectionView c);

// The deadline under which the keyspace's expiry index holds the hash (keyspace/field_expiry.cc), or
// kNoExpiry. This deadline survives a change of encoding.
inline int64_t hash_filed_ms(CollectionView c) {
  return c.encoding == Encoding::kHashtable ? static_cast<const BigHash*>(c.data)->filed_ms
                                            : PackedHashView(c.data).filed_ms();
}
// Precondition: `ms` is kNoExpiry, or a field has had a deadline.
void hash_set_filed_ms(const Collection& c, int64_t ms);

// Visits all fields that are not hidden: visit(Slice field, const HashValue& value). The slices are valid
// during the call; nothing may change meanwhile.
template <class F>
void hash_for_each(CollectionView c, const FieldClock& clock, F&& visit) {
  if (c.encoding != Encoding::kHashtable) {
    const PackedHashView packed(c.data);
    char tmp[kInt64Chars + 1];
    PackedHash::Record record;
    for (PackedHash::Pos at = packed.begin(), end = packed.end(); at != end;) {
      at = packed.read(at, &record);
      if (!clock.hides(record.deadline)) visit(record.name.str(tmp), HashValue(record));
    }
    return;
  }
  HashValue value;
  Dict<HashFieldTraits>::ConstIterator it(static_cast<const BigHash*>(c.data)->dict);
  while (const HashField* f = it.next()) {
    value.deadline = f->deadline();
    if (clock.hides(value.deadline)) continue;
    value.text = f->value();
    value.buffer = f->buffer();
    visit(f->field(), value);
  }
}

// BigHash only: one step of a scan, with the guarantees of Dict::scan(); emit(const HashField*) for all but
// hidden fields.
template <class F>
uint64_t hash_scan(CollectionView c, const FieldClock& clock, uint64_t cursor, F&& emit) {
  return static_cast<const BigHash*>(c.data)->dict.scan(cursor, [&](const HashField* f) {
    if (!clock.hides(f->deadline())) emit(f);
  });
}

extern const CollectionOps kHashOps;

}  // namespace kvasir
