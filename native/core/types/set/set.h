// Sets: unordered, distinct byte strings.
//
// A set is an intset while all members are integers and few (set-max-intset-entries), a listpack while they
// are few (set-max-listpack-entries) and short (set-max-listpack-value), and otherwise a Dict that owns its
// members (types/member.h). Adding members or calling set_expect() converts a set in that order and never
// back, exactly when Valkey would.
//
// A set may be empty while a command works on it; no key holds an empty one.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>

#include "base/strings/slice.h"
#include "types/collection_walk.h"
#include "types/listpack.h"
#include "types/member.h"
#include "types/set/intset.h"
#include "types/type.h"

namespace kvasir {

// A member as read: an integer, or text that points into the set. A hash table stores integers as text.
using SetItem = ListpackItem;

template <class Traits>
class TableWalk;
using SetWalk = TableWalk<MemberTraits>;

// A set in the hashtable encoding.
struct BigSet : MemberDict {
  Walks<SetWalk> walks;
};

extern const CollectionOps kSetOps;

// An empty set in the encoding that suits the first member and the expected member count.
Collection set_make(const EncodingLimits& limits, Slice first, size_t members);
Collection set_make_big(size_t members);
void set_destroy(const Collection& c);
// Converts to a hash table if `members` new members would by themselves exceed the compact encoding's limit.
void set_expect(Collection* c, const EncodingLimits& limits, size_t members);

inline BigSet& set_dict(const Collection& c) { return *static_cast<BigSet*>(c.data); }
inline const BigSet& set_dict(CollectionView c) { return *static_cast<const BigSet*>(c.data); }
[[nodiscard]] size_t set_size(CollectionView c);
// `hash` is the member's precomputed hash, or 0.
[[nodiscard]] bool set_contains(CollectionView c, Slice member, uint64_t hash = 0);
// Returns false if the member is already present.
bool set_add(Collection* c, const EncodingLimits& limits, const SetItem& item);
bool set_add(Collection* c, const EncodingLimits& limits, Slice member);
// Returns false if the member is not present.
bool set_remove(Collection* c, Slice member);

// Batched versions, which overlap their cache misses. They return the number added or removed. Removing stops
// when the set is empty. `hash` is that of the first member, or 0.
size_t set_add_all(Collection* c, const EncodingLimits& limits, std::span<const Slice> members,
                   uint64_t hash = 0);
size_t set_remove_all(Collection* c, std::span<const Slice> members, uint64_t hash = 0);
// Sets found[i] for each members[i].
void set_contains_all(CollectionView c, std::span<const Slice> members, bool* found);

// How many integers an intset may have.
inline size_t intset_limit(const EncodingLimits& limits) {
  return std::min(static_cast<size_t>(limits.set_max_intset_entries), Intset::kMaxSize);
}
// The maximum decimal length of an integer in [min, max].
size_t longest_number(int64_t min, int64_t max);

// Calls visit(const SetItem&) for each member, until visit returns false. An intset is visited in ascending
// order. The set must not change meanwhile.
template <class F>
void set_for_each(CollectionView c, F&& visit) {
  SetItem item;
  if (c.encoding == Encoding::kHashtable) {
    MemberDict::ConstIterator it(set_dict(c));
    while (const Member* m = it.next()) {
      item.text = m->bytes();
      if (!visit(static_cast<const SetItem&>(item))) return;
    }
  } else if (c.encoding == Encoding::kListpack) {
    const ListpackView lp(c.data);
    for (Listpack::Pos at = Listpack::kHeader, end = lp.end_pos(); at != end;) {
      if (!visit(lp.take(&at))) return;
    }
  } else {
    const IntsetView s(c.data);
    const size_t n = s.size();
    item.is_int = true;
    for (size_t i = 0; i < n; i++) {
      item.number = s.at(i);
      if (!visit(static_cast<const SetItem&>(item))) return;
    }
  }
}

// Hashtable only: one step of a scan, which calls emit(Slice member).
template <class F>
uint64_t set_scan(CollectionView c, uint64_t cursor, F&& emit) {
  return set_dict(c).scan(cursor, [&](const Member* m) { emit(m->bytes()); });
}

}  // namespace kvasir
