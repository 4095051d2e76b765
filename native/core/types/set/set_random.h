// Random sampling and popping of set members. All members are equally likely, and so are all subsets of a
// given size.
#pragma once

#include <vector>

#include "base/check.h"
#include "base/math/rng.h"
#include "types/set/set.h"
#include "types/set/set_builder.h"
#include "types/table_walk.h"

namespace kvasir {

namespace set_random_detail {

// Chooses `wanted` out of `of` items in one pass; next() decides for each in turn (selection sampling; Knuth,
// TAOCP 2, algorithm S).
class Selection {
 public:
  Selection(Rng* rng, size_t wanted, size_t of) : rng_(rng), wanted_(wanted), left_(of) {}
  bool next() {
    if (rng_->below(left_--) >= wanted_) return false;
    wanted_--;
    return true;
  }
  [[nodiscard]] bool done() const { return wanted_ == 0; }

 private:
  Rng* rng_;
  size_t wanted_, left_;
};

// Scanning a whole table costs about as much as drawing 1/kFullScanRatio of its members at random.
inline constexpr size_t kFullScanRatio = 10;
inline bool prefer_full_scan(size_t n, size_t size) { return n > size / kFullScanRatio; }

// The addresses of the members drawn so far, in an open-addressing table.
class Drawn {
 public:
  explicit Drawn(size_t n) {
    size_t places = 8;
    while (places < 2 * n) places *= 2;
    at_.resize(places);
  }
  // Returns false if the member was drawn before.
  bool insert(const Member* m) {
    size_t i = (reinterpret_cast<uintptr_t>(m) >> 3) * 0x9e3779b97f4a7c15u >> 20;
    for (i &= at_.size() - 1; at_[i] != nullptr; i = (i + 1) & (at_.size() - 1)) {
      if (at_[i] == m) return false;
    }
    at_[i] = m;
    return true;
  }

 private:
  std::vector<const Member*> at_;
};

inline SetItem item_of(const Member* m) {
  SetItem item;
  item.text = m->bytes();
  return item;
}
// Notifies the snapshots that are reading the set (types/collection_walk.h) before a member is removed.
inline void leave(const BigSet& set, Member* m) {
  if (set.walks) [[unlikely]]
    set.walks.before_change(m, hash_bytes(m->bytes()));
}

}  // namespace set_random_detail

// Calls f(const SetItem&) with a random member. Precondition: the set is not empty.
template <class F>
void set_random(CollectionView c, Rng& rng, F&& f) {
  DCHECK(set_size(c) > 0);
  if (c.encoding == Encoding::kHashtable) {
    f(set_random_detail::item_of(set_dict(c).random(rng)));
  } else if (c.encoding == Encoding::kListpack) {
    const ListpackView lp(c.data);
    f(lp.get(lp.at(static_cast<int64_t>(rng.below(lp.size())))));
  } else {
    const IntsetView s(c.data);
    f(SetItem{true, s.at(rng.below(s.size())), {}});
  }
}

// Calls f(const SetItem&) with `n` different random members, n <= set_size(), in no particular order.
template <class F>
void set_sample(CollectionView c, Rng& rng, size_t n, F&& f) {
  using namespace set_random_detail;
  const size_t size = set_size(c);
  CHECK(n <= size);
  if (n == 0) return;
  if (c.encoding != Encoding::kHashtable || prefer_full_scan(n, size)) {
    Selection chosen(&rng, n, size);
    set_for_each(c, [&](const SetItem& item) {
      if (chosen.next()) f(item);
      return !chosen.done();
    });
    return;
  }
  Drawn drawn(n);
  const MemberDict& dict = set_dict(c);
  for (size_t found = 0; found < n;) {
    const Member* m = dict.random(rng);
    if (!drawn.insert(m)) continue;
    f(item_of(m));
    found++;
  }
}

// Passes a random member to f(const SetItem&) and removes it. Precondition: the set is not empty.
template <class F>
void set_pop(Collection* c, Rng& rng, F&& f) {
  DCHECK(set_size(*c) > 0);
  if (c->encoding == Encoding::kHashtable) {
    BigSet& set = set_dict(*c);
    const MemberDict::Slot at = set.random_slot(rng);
    Member* m = at.get();
    f(set_random_detail::item_of(m));
    set_random_detail::leave(set, m);
    set.erase_slot(at);
    mem_free(m);
  } else if (c->encoding == Encoding::kListpack) {
    Listpack lp(c->data);
    const Listpack::Pos at = lp.at(static_cast<int64_t>(rng.below(lp.size())));
    f(lp.get(at));
    lp.erase(at);
    c->data = lp.data();
  } else {
    Intset s(c->data);
    const int64_t v = s.at(rng.below(s.size()));
    f(SetItem{true, v, {}});
    s.remove(v);
    c->data = s.data();
  }
}

namespace set_random_detail {

// Pops most of the members by building a new set from the rest, which may get a more compact encoding.
template <class F>
void pop_by_rebuilding(Collection* c, const EncodingLimits& limits, Rng& rng, size_t n, F&& f) {
  const size_t size = set_size(*c);
  Selection stays(&rng, size - n, size);
  const bool integers = c->encoding == Encoding::kIntset;
  SetBuilder rest(limits, integers ? Encoding::kIntset : Encoding::kListpack, size - n);
  if (c->encoding == Encoding::kHashtable) {
    set_dict(*c).walks.finish();
    set_dict(*c).clear([&](Member* m) {
      if (stays.next()) return rest.take(m, hash_bytes(m->bytes()));
      f(item_of(m));
      mem_free(m);
    });
  } else {
    set_for_each(*c, [&](const SetItem& item) {
      if (stays.next()) {
        rest.add(item);
      } else {
        f(item);
      }
      return true;
    });
  }
  set_destroy(*c);
  *c = rest.finish();
}

}  // namespace set_random_detail

// Removes n random members, passing each to f first. Precondition: n < set_size().
template <class F>
void set_pop(Collection* c, const EncodingLimits& limits, Rng& rng, size_t n, F&& f) {
  using namespace set_random_detail;
  const size_t size = set_size(*c);
  // As in Valkey, the set is rebuilt if at least this many members are popped for each one that stays.
  // Clients can see the difference in OBJECT ENCODING.
  constexpr size_t kRebuildRatio = 5;
  if ((size - n) * kRebuildRatio <= n) return pop_by_rebuilding(c, limits, rng, n, f);
  if (n == 1) return set_pop(c, rng, f);
  Selection chosen(&rng, n, size);
  if (c->encoding == Encoding::kListpack) {
    Listpack lp(c->data);
    lp.erase_if(n, [&](Listpack::Pos at) {
      if (!chosen.next()) return false;
      f(lp.get(at));
      return true;
    });
    c->data = lp.data();
  } else if (c->encoding == Encoding::kIntset) {
    Intset s(c->data);
    s.retain([&](int64_t v) {
      if (!chosen.next()) return true;
      f(SetItem{true, v, {}});
      return false;
    });
    c->data = s.data();
  } else if (prefer_full_scan(n, size)) {
    BigSet& dict = set_dict(*c);
    MemberDict::Iterator it(dict);
    while (!chosen.done()) {
      Member* m = it.next();
      if (!chosen.next()) continue;
      f(item_of(m));
      leave(dict, m);
      dict.erase_slot(it.slot());
      mem_free(m);
    }
  } else {
    for (; n > 0; n--) set_pop(c, rng, f);
  }
}

}  // namespace kvasir
