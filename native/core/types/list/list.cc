#include "types/list/list.h"

#include "base/check.h"
#include "base/memory/alloc.h"
#include "types/defrag.h"
#include "types/list/list_walk.h"

namespace kvasir {

namespace {

bool is_listpack(CollectionView c) { return c.encoding == Encoding::kListpack; }
Listpack listpack(const Collection& c) { return Listpack(c.data); }
ListpackView listpack(CollectionView c) { return ListpackView(c.data); }
Quicklist* quicklist(const Collection& c) { return static_cast<Quicklist*>(c.data); }
const Quicklist* quicklist(CollectionView c) { return static_cast<const Quicklist*>(c.data); }

Collection duplicate(CollectionView c) {
  return {c.encoding,
          is_listpack(c) ? Listpack::copy_of(listpack(c).image()).data() : quicklist(c)->duplicate()};
}

void destroy(Collection c) {
  if (is_listpack(c)) {
    listpack(c).destroy();
  } else {
    Quicklist::destroy(quicklist(c));
  }
}

size_t free_effort(CollectionView c) { return is_listpack(c) ? 1 : quicklist(c)->nodes(); }

size_t bytes(CollectionView c, size_t samples) {
  return is_listpack(c) ? listpack(c).footprint() : quicklist(c)->bytes(samples);
}

size_t quicklist_charge(const Quicklist& list, size_t unpacked_bytes) {
  constexpr size_t kNodeCharge = 64;
  return sizeof list + list.nodes() * kNodeCharge + unpacked_bytes;
}

size_t charge(CollectionView c) {
  return is_listpack(c) ? listpack(c).bytes()
                        : quicklist_charge(*quicklist(c), quicklist(c)->unpacked_bytes());
}

size_t recount(CollectionView c) {
  if (is_listpack(c)) return charge(c);
  size_t sum = 0;
  for (const Quicklist::Node* n = quicklist(c)->first_node(); n != nullptr; n = n->next) sum += n->size;
  return quicklist_charge(*quicklist(c), sum);
}

void mix(CollectionView c, Sha1::Digest* digest) {
  char tmp[kInt64Chars + 1];
  ListReader reader(c, 0, ListEnd::kTail);
  while (reader.next()) digest_mix(digest, reader.item().str(tmp));
}

// The cost of copying a node for a snapshot, as the number of hash table elements that cost as much.
constexpr size_t kNodeEffort = 16;

size_t walk_effort(CollectionView c) { return is_listpack(c) ? 0 : quicklist(c)->nodes() * kNodeEffort; }
std::unique_ptr<CollectionWalk> open_walk(const Collection& c) {
  return std::make_unique<ListWalk>(quicklist(c));
}
bool walked(CollectionView c) { return !is_listpack(c) && quicklist(c)->walks; }

void try_listpack(Collection& c, const ListNodeLimit& limit) {
  if (void* lp = Quicklist::dissolve(quicklist(c), limit)) c = {Encoding::kListpack, lp};
}

[[gnu::noinline]] void convert_to_quicklist(Collection& c, const EncodingLimits& limits) {
  Listpack lp = listpack(c);
  Quicklist* q = Quicklist::make(limits);
  if (lp.empty()) {
    lp.destroy();
  } else {
    q->append_listpack(lp);
  }
  c = {Encoding::kQuicklist, q};
}

}  // namespace

const CollectionOps kListOps = {list_size, duplicate, destroy,     free_effort, bytes,  charge,
                                recount,   mix,       walk_effort, open_walk,   walked, list_defrag};

Collection list_make(size_t room) {
  return {Encoding::kListpack, Listpack::make(Listpack::kEmpty + room).data()};
}

size_t list_size(CollectionView c) { return is_listpack(c) ? listpack(c).size() : quicklist(c)->size(); }

void list_prepare(Collection& c, size_t bytes, size_t count, const EncodingLimits& limits) {
  if (!is_listpack(c)) return;
  const Listpack lp = listpack(c);
  const ListNodeLimit limit = ListNodeLimit::of(limits.list_max_listpack_size);
  if (limit.exceeded(lp.bytes() + bytes, lp.size() + count)) convert_to_quicklist(c, limits);
}

void list_shrunk(Collection& c, const EncodingLimits& limits) {
  if (is_listpack(c)) return;
  // Converts only at half the limit, so that a list near the limit does not convert back and forth.
  const ListNodeLimit limit = ListNodeLimit::of(limits.list_max_listpack_size);
  try_listpack(c, {limit.bytes / 2, limit.count / 2});
}

void list_settle(Collection& c, const EncodingLimits& limits) {
  if (is_listpack(c)) {
    list_prepare(c, 0, 0, limits);
  } else {
    try_listpack(c, ListNodeLimit::of(limits.list_max_listpack_size));
  }
}

void list_push(Collection& c, ListEnd end, const ListValue& v, const EncodingLimits& limits) {
  if (!is_listpack(c)) {
    quicklist(c)->push(end, v, limits.list_packed_threshold);
    return;
  }
  Listpack lp = listpack(c);
  if (end == ListEnd::kTail) {
    lp.append(v.text);
  } else {
    lp.prepend(v.text);
  }
  c.data = lp.data();
}

void list_erase(Collection& c, size_t start, size_t count) {
  if (count == 0) return;
  if (!is_listpack(c)) {
    quicklist(c)->erase(start, count);
    return;
  }
  Listpack lp = listpack(c);
  const Listpack::Pos at = lp.at(static_cast<int64_t>(start));
  if (at == Listpack::kNone) return;
  lp.erase(at, count);
  c.data = lp.data();
}

size_t list_remove(Collection& c, Slice text, size_t limit, ListEnd from) {
  if (!is_listpack(c)) return quicklist(c)->remove(text, limit, from);
  Listpack lp = listpack(c);
  const size_t removed = lp.erase_equal(ListpackNeedle(text), limit, from == ListEnd::kTail);
  c.data = lp.data();
  return removed;
}

bool list_insert(Collection& c, Slice pivot, bool after, const ListValue& v, const EncodingLimits& limits) {
  if (!is_listpack(c)) {
    const ListpackNeedle needle(pivot);
    Quicklist::Place place;
    {
      QuicklistReader reader(*quicklist(c), 0, ListEnd::kTail);
      do {
        if (!reader.next()) return false;
      } while (!reader.equals(needle));
      place = reader.place();
    }
    quicklist(c)->insert(place, after, v, limits.list_packed_threshold);
    return true;
  }
  Listpack lp = listpack(c);
  const Listpack::Pos at = lp.find(lp.first(), pivot);
  if (at == Listpack::kNone) return false;
  if (after) {
    lp.insert_after(at, v.text);
  } else {
    lp.insert_before(at, v.text);
  }
  c.data = lp.data();
  return true;
}

void list_replace(Collection& c, size_t index, const ListValue& v, const EncodingLimits& limits) {
  CHECK(index < list_size(c));
  if (!is_listpack(c)) {
    Quicklist::Place place;
    {
      QuicklistReader reader(*quicklist(c), index, ListEnd::kTail);
      reader.next();
      place = reader.place();
    }
    quicklist(c)->replace(place, v, limits.list_packed_threshold);
    return;
  }
  Listpack lp = listpack(c);
  lp.replace(lp.at(static_cast<int64_t>(index)), v.text);
  c.data = lp.data();
}

ListReader::ListReader(CollectionView c, size_t index, ListEnd towards)
    : forward_(towards == ListEnd::kTail) {
  if (is_listpack(c)) {
    listpack_ = listpack(c);
    at_ = listpack_.at(static_cast<int64_t>(index));
  } else {
    quicklist_.emplace(*quicklist(c), index, towards);
  }
}

}  // namespace kvasir
