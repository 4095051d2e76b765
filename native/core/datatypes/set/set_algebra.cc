// Intersection, union and difference of sets.
#include "types/set/set_algebra.h"

#include <algorithm>
#include <limits>
#include <utility>
#include <vector>

#include "base/check.h"
#include "commands/integer_args.h"
#include "commands/key_batch.h"
#include "datatypes/set/descriptor.h"
#include "datatypes/set/set_args.h"
#include "types/hyperloglog/hyperloglog.h"
#include "types/set/set_builder.h"

namespace kvasir {

namespace {

using Sets = std::vector<CollectionView>;

bool smaller(CollectionView a, CollectionView b) { return set_size(a) < set_size(b); }
bool larger(CollectionView a, CollectionView b) { return set_size(a) > set_size(b); }

// Looks up the sets named by arguments [first, end), in order. A missing key gives a view with null data.
// Returns false after replying with an error.
bool read_sets(const Call& call, int first, int end, Sets* sets) {
  sets->reserve(static_cast<size_t>(end - first));
  return for_each_key(call, first, end, 1, [&](int /*arg*/, const KeyRef& k) {
    const FoundSet found = expect_type(call, call.ks().lookup_read(call.db(), k), Type::kSet);
    if (found.wrong) return false;
    sets->push_back(found ? found.collection() : CollectionView{Encoding::kIntset, nullptr});
    return true;
  });
}

bool missing(CollectionView c) { return c.data == nullptr; }
bool all_integers(const Sets& sets) {
  return std::all_of(sets.begin(), sets.end(),
                     [](CollectionView c) { return c.encoding == Encoding::kIntset; });
}

// Stores the set at the key in argument 1, or deletes the key if the set is empty, and replies with the size.
void store_set(const Call& call, const Collection& c, const char* event) {
  const KeyRef k = call.key(1);
  const size_t n = set_size(c);
  if (n > 0) {
    KeyWriter key = write_key(call, k, Lookup::kReplace);
    key.set(Entry::make_collection(k.key, Type::kSet, c));
    key.changed(kNotifySet, event);
  } else {
    set_destroy(c);
    delete_destination(call, k);
  }
  call.reply().integer(static_cast<int64_t>(n));
}

struct SetCountArguments {
  static constexpr int64_t kNoLimit = std::numeric_limits<int64_t>::max();
  Sets sets;
  int64_t limit = kNoLimit;
  bool approximate = false;
};

// Parses numkeys key ... [APPROX] [LIMIT n], and looks up the keys. Returns false after replying with an
// error.
bool parse_set_count(const Call& call, bool may_approximate, SetCountArguments* a) {
  int64_t numkeys;
  constexpr int64_t kMost = std::numeric_limits<int64_t>::max();
  if (!parse_in_range(call, 1, 1, kMost, &numkeys, "ERR numkeys should be greater than 0")) return false;
  if (numkeys > call.argc() - 2) {
    call.reply().error("ERR Number of keys can't be greater than number of args");
    return false;
  }
  const int end = 2 + static_cast<int>(numkeys);
  for (int i = end; i < call.argc(); i++) {
    if (may_approximate && equals_nocase(call.arg(i), "approx")) {
      a->approximate = true;
    } else if (equals_nocase(call.arg(i), "limit") && i + 1 < call.argc()) {
      if (!parse_positive(call, ++i, &a->limit, "ERR LIMIT can't be negative")) return false;
      if (a->limit == 0) a->limit = SetCountArguments::kNoLimit;
    } else {
      call.syntax_error();
      return false;
    }
  }
  return read_sets(call, 2, end, &a->sets);
}

// A set reply with a deferred length.
class MembersReply {
 public:
  explicit MembersReply(const Call& call) : reply_(call.reply()), mark_(reply_.begin_aggregate()) {}
  void operator()(const SetCandidate& c) {
    reply_.bulk(c.text);
    n_++;
  }
  void end() { reply_.end_set(mark_, n_); }

 private:
  Reply& reply_;
  Output::Mark mark_;
  int64_t n_ = 0;
};

// ------------------------------------------------------------------ intersection

// Calls visit(candidate) for each member of the intersection until it returns false. Reorders `sets`.
template <class F>
void intersect(Sets* sets, F&& visit) {
  if (std::any_of(sets->begin(), sets->end(), missing)) return;
  std::stable_sort(sets->begin(), sets->end(), smaller);
  const CollectionView smallest = sets->front();
  Sets others;
  others.reserve(sets->size());
  for (CollectionView c : *sets) {
    if (c.data != smallest.data) others.push_back(c);
  }
  set_select(smallest, others, true, visit);
}

void sinter_command(Call& call) {
  Sets sets;
  if (!read_sets(call, 1, call.argc(), &sets)) return;
  MembersReply out(call);
  intersect(&sets, [&](const SetCandidate& c) {
    out(c);
    return true;
  });
  out.end();
}

void sinterstore_command(Call& call) {
  Sets sets;
  if (!read_sets(call, 2, call.argc(), &sets)) return;
  const CollectionView smallest =
      *std::min_element(sets.begin(), sets.end(), [](const auto& a, const auto& b) {
        return (missing(a) ? 0 : set_size(a)) < (missing(b) ? 0 : set_size(b));
      });
  const bool integers = smallest.encoding == Encoding::kIntset;
  SetBuilder result(call.core.settings.encodings, integers ? Encoding::kIntset : Encoding::kListpack, 0);
  intersect(&sets, [&](const SetCandidate& c) {
    result.add(c.item);
    return true;
  });
  store_set(call, result.finish(true), "sinterstore");
}

void sintercard_command(Call& call) {
  SetCountArguments a;
  if (!parse_set_count(call, false, &a)) return;
  int64_t n = 0;
  intersect(&a.sets, [&](const SetCandidate& /*c*/) { return ++n != a.limit; });
  call.reply().integer(n);
}

// ------------------------------------------------------------------ difference

// The plan for subtracting the other sets from the first.
struct Difference {
  Sets others;
  bool empty = false;   // the result is known to be empty
  bool tabled = false;  // merge the others into one table instead of probing each
};

// Chooses the algorithm as Valkey does, because it affects the result's encoding. Merging the other sets into
// one table is better when they are many and small.
Difference plan(const Sets& sets) {
  Difference d;
  CollectionView first = sets.front();
  if (missing(first)) {
    d.empty = true;
    return d;
  }
  const size_t size = set_size(first);
  size_t lookups = size, removals = size;
  for (size_t i = 1; i < sets.size(); i++) {
    CollectionView c = sets[i];
    if (missing(c)) continue;
    if (c.data == first.data) d.empty = true;
    lookups += size;
    removals += set_size(c);
    d.others.push_back(c);
  }
  d.tabled = lookups / 2 > removals;
  if (!d.tabled) std::stable_sort(d.others.begin(), d.others.end(), larger);
  return d;
}

template <class F>
void subtract(CollectionView first, const Difference& d, F&& visit) {
  if (d.tabled) {
    set_subtract_all(first, d.others, visit);
  } else {
    set_select(first, d.others, false, [&](const SetCandidate& c) {
      visit(c);
      return true;
    });
  }
}

void sdiff_command(Call& call) {
  Sets sets;
  if (!read_sets(call, 1, call.argc(), &sets)) return;
  const Difference d = plan(sets);
  if (d.empty) return call.reply().set(0);
  MembersReply out(call);
  subtract(sets.front(), d, [&](const SetCandidate& c) { out(c); });
  out.end();
}

void sdiffcard_command(Call& call) {
  SetCountArguments a;
  if (!parse_set_count(call, false, &a)) return;
  const Difference d = plan(a.sets);
  if (d.empty) return call.reply().integer(0);
  int64_t n = 0;
  if (d.tabled) {
    set_subtract_all(a.sets.front(), d.others, [&](const SetCandidate& /*c*/) { n++; });
  } else {
    set_select(a.sets.front(), d.others, false, [&](const SetCandidate& /*c*/) { return ++n != a.limit; });
  }
  call.reply().integer(std::min(n, a.limit));
}

void sdiffstore_command(Call& call) {
  Sets sets;
  if (!read_sets(call, 2, call.argc(), &sets)) return;
  const Difference d = plan(sets);
  SetBuilder result(call.core.settings.encodings, Encoding::kIntset, 0);
  if (!d.empty) {
    if (d.tabled) {
      // With this algorithm Valkey starts from a copy of the first set, which determines the encoding.
      set_for_each(sets.front(), [&](const SetItem& item) {
        result.count(item);
        return !result.settled();
      });
    }
    subtract(sets.front(), d,
             [&](const SetCandidate& c) { d.tabled ? result.put(c.item) : result.add(c.item); });
  }
  store_set(call, result.finish(), "sdiffstore");
}

// ------------------------------------------------------------------ union

void sunion_command(Call& call) {
  Sets sets;
  if (!read_sets(call, 1, call.argc(), &sets)) return;
  const bool integers = all_integers(sets);
  std::erase_if(sets, missing);
  if (integers) {
    // Reply in ascending order, as an intset of the union would.
    std::vector<int64_t> all;
    for (CollectionView c : sets) {
      set_for_each(c, [&](const SetItem& item) {
        all.push_back(item.number);
        return true;
      });
    }
    std::sort(all.begin(), all.end());
    all.erase(std::unique(all.begin(), all.end()), all.end());
    call.reply().set(static_cast<int64_t>(all.size()));
    for (const int64_t v : all) call.reply().bulk_integer(v);
    return;
  }
  std::stable_sort(sets.begin(), sets.end(), larger);
  MembersReply out(call);
  set_unite(sets, [&](const SetCandidate& c) { out(c); });
  out.end();
}

// The estimate that PFCOUNT would return after a PFADD of all members.
int64_t estimate_union(const Sets& sets) {
  struct Sketch final : hll::String {
    void resize(size_t bytes) override { size = bytes; }
    uint8_t storage[hll::kDenseSize];
  } sketch;
  sketch.data = sketch.storage;
  sketch.size = hll::kEmptySize;
  hll::write_empty(sketch.data);
  CHECK(hll::to_dense(sketch));
  for (CollectionView c : sets) {
    set_algebra_detail::for_each_batch(c, false, [&](SetBatch* batch) {
      for (size_t i = 0; i < batch->size(); i++) hll::add(sketch, (*batch)[i].text, 0);
      return true;
    });
  }
  uint64_t estimate = 0;
  CHECK(hll::cardinality(sketch.slice(), &estimate));
  return static_cast<int64_t>(estimate);
}

void sunioncard_command(Call& call) {
  SetCountArguments a;
  if (!parse_set_count(call, true, &a)) return;
  std::erase_if(a.sets, missing);
  std::stable_sort(a.sets.begin(), a.sets.end(), larger);
  // If one set alone reaches the limit, no members need to be read.
  if (!a.sets.empty() && std::cmp_greater_equal(set_size(a.sets.front()), a.limit))
    return call.reply().integer(a.limit);
  int64_t n = 0;
  if (a.approximate) {
    n = estimate_union(a.sets);
  } else {
    set_unite(a.sets, [&](const SetCandidate& /*c*/) { n++; });
  }
  call.reply().integer(std::min(n, a.limit));
}

// Adds all members of a set to another, converting its encoding as needed.
void add_set(Collection* to, const EncodingLimits& limits, CollectionView from) {
  set_algebra_detail::for_each_batch(from, false, [&](SetBatch* batch) {
    size_t i = 0;
    for (; i < batch->size() && to->encoding != Encoding::kHashtable; i++) {
      set_add(to, limits, (*batch)[i].item);
    }
    Slice texts[SetBatch::kMax];
    const size_t from_here = i;
    for (; i < batch->size(); i++) texts[i] = (*batch)[i].text;
    set_add_all(to, limits, std::span<const Slice>(texts + from_here, batch->size() - from_here));
    return true;
  });
}

void sunionstore_command(Call& call) {
  const EncodingLimits& limits = call.core.settings.encodings;
  Sets sets;
  if (!read_sets(call, 2, call.argc(), &sets)) return;
  std::erase_if(sets, missing);
  Collection result{Encoding::kIntset, Intset::make().data()};
  const size_t most = sets.empty() ? 0 : set_size(*std::max_element(sets.begin(), sets.end(), smaller));
  if (most > std::max(intset_limit(limits), static_cast<size_t>(limits.set_max_listpack_entries))) {
    // The largest set fits no compact encoding, so copy it straight into a hash table and add the others.
    std::stable_sort(sets.begin(), sets.end(), larger);
    set_destroy(result);
    result = set_make_big(most);
    set_algebra_detail::for_each_batch(sets.front(), true, [&](SetBatch* batch) {
      for (size_t i = 0; i < batch->size(); i++) {
        set_dict(result).insert_new(Member::make((*batch)[i].text), (*batch)[i].hash);
      }
      return true;
    });
    sets.erase(sets.begin());
  }
  for (CollectionView c : sets) add_set(&result, limits, c);
  store_set(call, result, "sunionstore");
}

}  // namespace

void register_set_algebra_commands(HandlerMap& map) {
  map["sinter"] = sinter_command;
  map["sinterstore"] = sinterstore_command;
  map["sintercard"] = sintercard_command;
  map["sdiff"] = sdiff_command;
  map["sdiffcard"] = sdiffcard_command;
  map["sdiffstore"] = sdiffstore_command;
  map["sunion"] = sunion_command;
  map["sunioncard"] = sunioncard_command;
  map["sunionstore"] = sunionstore_command;
}

}  // namespace kvasir
