#include "types/set/set.h"

#include <algorithm>

#include "base/math/numbers.h"
#include "base/memory/alloc.h"
#include "base/threads/time_slice.h"
#include "dict/lookahead.h"
#include "types/defrag.h"
#include "types/table_walk.h"

namespace kvasir {

namespace {

using Pos = Listpack::Pos;

bool is_big(CollectionView c) { return c.encoding == Encoding::kHashtable; }
bool is_pack(CollectionView c) { return c.encoding == Encoding::kListpack; }
BigSet& big(const Collection& c) { return set_dict(c); }
const BigSet& big(CollectionView c) { return set_dict(c); }
Listpack pack(const Collection& c) { return Listpack(c.data); }
ListpackView pack(CollectionView c) { return ListpackView(c.data); }
Intset ints(const Collection& c) { return Intset(c.data); }
IntsetView ints(CollectionView c) { return IntsetView(c.data); }

bool as_integer(Slice s, int64_t* v) { return s.size <= kInt64Chars && parse_i64(s, v); }

// Converts a config value, which is never negative, to a size.
size_t limit(int64_t setting) { return static_cast<size_t>(setting); }

void to_big(Collection* c, size_t room) {
  const Collection to = set_make_big(room);
  char tmp[kInt64Chars + 1];
  set_for_each(*c, [&](const SetItem& item) {
    const Slice text = item.str(tmp);
    big(to).insert_new(Member::make(text), hash_bytes(text));
    return true;
  });
  set_destroy(*c);
  *c = to;
}

// Whether the intset plus `text` would fit the listpack limits.
bool may_become_pack(const Intset& s, const EncodingLimits& limits, Slice text) {
  const size_t n = s.size();
  const size_t longest = n == 0 ? 0 : longest_number(s.min(), s.max());
  const size_t most = limit(limits.set_max_listpack_value);
  constexpr size_t kIntegerBytes = 11;  // upper bound for an integer in a listpack
  return n < limit(limits.set_max_listpack_entries) && text.size <= most && longest <= most &&
         n * kIntegerBytes + text.size <= Listpack::kMaxBytes;
}

void to_pack(Collection* c) {
  Intset s = ints(*c);
  Listpack lp = Listpack::make(Listpack::kEmpty + s.size() * 4);
  for (size_t i = 0; i < s.size(); i++) lp.append_int(s.at(i));
  s.destroy();
  *c = {Encoding::kListpack, lp.data()};
}

bool big_add(BigSet& set, Slice member, uint64_t hash) {
  MemberDict::InsertPoint room;
  if (set.find_or_prepare(member, hash, &room)) return false;
  Member* const m = Member::make(member);
  set.insert_at(room, m);
  set.walks.after_change(m, hash);
  return true;
}

// Returns false if the member is not present.
bool big_remove(BigSet& set, Slice member, uint64_t hash) {
  const MemberDict::Slot at = set.find_slot(member, hash);
  if (!at) return false;
  Member* const m = at.get();
  set.walks.before_change(m, hash);
  set.erase_slot(at);
  mem_free(m);
  return true;
}

bool pack_add(Collection* c, const EncodingLimits& limits, Slice member) {
  Listpack lp = pack(*c);
  if (lp.find(lp.first(), member) != Listpack::kNone) return false;
  if (lp.size() < limit(limits.set_max_listpack_entries) &&
      member.size <= limit(limits.set_max_listpack_value) && lp.fits(member.size)) {
    lp.append(member);
    c->data = lp.data();
    return true;
  }
  to_big(c, lp.size() + 1);
  big(*c).insert_new(Member::make(member), hash_bytes(member));
  return true;
}

bool intset_add(Collection* c, const EncodingLimits& limits, int64_t number) {
  Intset s = ints(*c);
  const bool added = s.add(number);
  c->data = s.data();
  if (added && s.size() > intset_limit(limits)) to_big(c, s.size());
  return added;
}

auto lookahead(std::span<const Slice> members) {
  return Lookahead(members.size(), 1, [members](size_t i) { return members[i]; });
}

}  // namespace

// ------------------------------------------------------------------ creation and conversion

Collection set_make_big(size_t members) {
  auto* dict = new (mem_alloc(sizeof(BigSet))) BigSet;
  dict->try_expand(members);
  return {Encoding::kHashtable, dict};
}

Collection set_make(const EncodingLimits& limits, Slice first, size_t members) {
  int64_t number;
  if (members <= limit(limits.set_max_intset_entries) && as_integer(first, &number)) {
    return {Encoding::kIntset, Intset::make().data()};
  }
  if (members <= limit(limits.set_max_listpack_entries)) {
    return {Encoding::kListpack, Listpack::make().data()};
  }
  return set_make_big(members);
}

void set_expect(Collection* c, const EncodingLimits& limits, size_t members) {
  if (is_big(*c)) return;
  if (members > limit(is_pack(*c) ? limits.set_max_listpack_entries : limits.set_max_intset_entries)) {
    to_big(c, members);
  }
}

void set_destroy(const Collection& c) {
  if (is_pack(c)) {
    pack(c).destroy();
  } else if (is_big(c)) {
    BigSet& dict = big(c);
    dict.clear([](Member* m) { mem_free(m); });
    dict.~BigSet();
    mem_free(&dict);
  } else {
    ints(c).destroy();
  }
}

size_t set_size(CollectionView c) {
  if (is_big(c)) return big(c).size();
  return is_pack(c) ? pack(c).size() : ints(c).size();
}

size_t longest_number(int64_t min, int64_t max) {
  const auto length = [](int64_t v) {
    return v < 0 ? 1 + decimal_digits(0 - static_cast<uint64_t>(v))
                 : decimal_digits(static_cast<uint64_t>(v));
  };
  return std::max(length(min), length(max));
}

// ------------------------------------------------------------------ members

bool set_contains(CollectionView c, Slice member, uint64_t hash) {
  if (is_big(c)) return big(c).find(member, hash_bytes(member, hash)) != nullptr;
  if (is_pack(c)) {
    const ListpackView lp = pack(c);
    return lp.find(lp.first(), member) != Listpack::kNone;
  }
  int64_t number;
  return as_integer(member, &number) && ints(c).contains(number);
}

bool set_add(Collection* c, const EncodingLimits& limits, const SetItem& item) {
  if (item.is_int && c->encoding == Encoding::kIntset) return intset_add(c, limits, item.number);
  char tmp[kInt64Chars + 1];
  return set_add(c, limits, item.str(tmp));
}

bool set_add(Collection* c, const EncodingLimits& limits, Slice member) {
  if (is_big(*c)) return big_add(big(*c), member, hash_bytes(member));
  if (is_pack(*c)) return pack_add(c, limits, member);
  int64_t number;
  if (as_integer(member, &number)) return intset_add(c, limits, number);
  const Intset s = ints(*c);
  if (may_become_pack(s, limits, member)) {
    to_pack(c);
    Listpack lp = pack(*c);
    lp.append(member);
    lp.shrink();
    c->data = lp.data();
  } else {
    to_big(c, s.size() + 1);
    big(*c).insert_new(Member::make(member), hash_bytes(member));
  }
  return true;
}

bool set_remove(Collection* c, Slice member) {
  if (is_big(*c)) return big_remove(big(*c), member, hash_bytes(member));
  if (is_pack(*c)) {
    Listpack lp = pack(*c);
    const Pos at = lp.find(lp.first(), member);
    if (at == Listpack::kNone) return false;
    lp.erase(at);
    c->data = lp.data();
    return true;
  }
  int64_t number;
  if (!as_integer(member, &number)) return false;
  Intset s = ints(*c);
  const bool removed = s.remove(number);
  c->data = s.data();
  return removed;
}

size_t set_add_all(Collection* c, const EncodingLimits& limits, std::span<const Slice> members,
                   uint64_t hash) {
  size_t added = 0;
  size_t i = 0;
  for (; i < members.size() && !is_big(*c); i++) added += set_add(c, limits, members[i]) ? 1 : 0;
  for (auto ahead = lookahead(members); i < members.size(); i++) {
    const uint64_t known = ahead.hash(&big(*c), i, i == 0 ? hash : 0);
    added += big_add(big(*c), members[i], hash_bytes(members[i], known)) ? 1 : 0;
  }
  return added;
}

size_t set_remove_all(Collection* c, std::span<const Slice> members, uint64_t hash) {
  size_t removed = 0;
  if (!is_big(*c)) {
    for (size_t i = 0; i < members.size() && set_size(*c) > 0; i++) {
      removed += set_remove(c, members[i]) ? 1 : 0;
    }
    return removed;
  }
  BigSet& set = big(*c);
  auto ahead = lookahead(members);
  for (size_t i = 0; i < members.size() && !set.empty(); i++) {
    const uint64_t known = ahead.hash(&set, i, i == 0 ? hash : 0);
    removed += big_remove(set, members[i], hash_bytes(members[i], known)) ? 1 : 0;
  }
  return removed;
}

void set_contains_all(CollectionView c, std::span<const Slice> members, bool* found) {
  if (!is_big(c)) {
    for (size_t i = 0; i < members.size(); i++) found[i] = set_contains(c, members[i]);
    return;
  }
  const MemberDict& dict = big(c);
  auto ahead = lookahead(members);
  for (size_t i = 0; i < members.size(); i++)
    found[i] = dict.find(members[i], hash_bytes(members[i], ahead.hash(&dict, i))) != nullptr;
}

// ------------------------------------------------------------------ CollectionOps

namespace {

Collection duplicate(CollectionView c) {
  if (is_pack(c)) return {c.encoding, Listpack::copy_of(pack(c).image()).data()};
  if (!is_big(c)) return {c.encoding, Intset::copy_of(ints(c).image()).data()};
  const Collection copy = set_make_big(big(c).size());
  YieldPoints points;
  set_for_each(c, [&](const SetItem& item) {
    points.pass();
    big(copy).insert_new(Member::make(item.text), hash_bytes(item.text));
    return true;
  });
  return copy;
}

size_t free_effort(CollectionView c) { return is_big(c) ? big(c).size() : 1; }

size_t bytes(CollectionView c, size_t samples) {
  if (is_pack(c)) return pack(c).footprint();
  if (!is_big(c)) return ints(c).footprint();
  const MemberDict& dict = big(c);
  size_t measured = 0, seen = 0;
  {
    MemberDict::ConstIterator it(dict);
    for (const Member* m = nullptr; seen < samples && (m = it.next()) != nullptr; seen++) {
      measured += mem_usable(m);
    }
  }
  const double each = seen == 0 ? 0 : static_cast<double>(measured) / static_cast<double>(seen);
  return mem_usable(c.data) + dict.mem_bytes() + static_cast<size_t>(each * static_cast<double>(dict.size()));
}

size_t big_charge(const BigSet& set, size_t text_bytes) {
  constexpr size_t kMemberCharge = 24;
  return sizeof set + set.size() * kMemberCharge + text_bytes;
}
size_t charge(CollectionView c) {
  if (is_big(c)) return big_charge(big(c), big(c).weight());
  return is_pack(c) ? pack(c).bytes() : ints(c).bytes();
}
size_t recount(CollectionView c) {
  return is_big(c) ? big_charge(big(c), big(c).recount_weight()) : charge(c);
}

void mix(CollectionView c, Sha1::Digest* digest) {
  char tmp[kInt64Chars + 1];
  set_for_each(c, [&](const SetItem& item) {
    digest_xor(digest, item.str(tmp));
    return true;
  });
}

void destroy(Collection c) { set_destroy(c); }

size_t walk_effort(CollectionView c) { return is_big(c) ? big(c).size() : 0; }

std::unique_ptr<CollectionWalk> open_walk(const Collection& c) {
  return std::make_unique<SetWalk>(&big(c).walks, &big(c));
}

bool walked(CollectionView c) { return is_big(c) && big(c).walks; }

bool table_stats(CollectionView c, bool full, std::string* out) {
  if (!is_big(c)) return false;
  big(c).stats(out, full);
  return true;
}

void prefetch_member(CollectionView c, uint64_t hash, unsigned step) {
  if (hash == 0 || !is_big(c)) return;
  step == 0 ? big(c).prefetch_bucket(hash) : big(c).prefetch_elem(hash);
}

}  // namespace

const CollectionOps kSetOps = {set_size, duplicate,  destroy,     free_effort,    bytes,
                               charge,   recount,    mix,         walk_effort,    open_walk,
                               walked,   set_defrag, table_stats, prefetch_member};

}  // namespace kvasir
