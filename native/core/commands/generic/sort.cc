// SORT and SORT_RO.
#include <algorithm>
#include <memory>
#include <vector>

#include "base/math/numbers.h"
#include "commands/float_args.h"
#include "commands/found_value.h"
#include "commands/generic/sort_pattern.h"
#include "commands/handlers.h"
#include "commands/memory_room.h"
#include "commands/propagation_batch.h"
#include "commands/scan_args.h"
#include "keyspace/value.h"
#include "types/list/list.h"
#include "types/set/set.h"
#include "types/zset/zset.h"

namespace kvasir {

namespace {

struct SortOptions {
  bool descending = false, alpha = false;
  bool sorted = true;  // false: BY a constant, which keeps the stored order
  int64_t offset = 0, count = -1;
  int store = 0;  // index of the destination argument; 0: no STORE
  std::optional<SortPattern> by;
  std::vector<SortPattern> get;

  [[nodiscard]] bool reads_other_keys() const {
    return (by && by->refers()) || std::ranges::any_of(get, &SortPattern::refers);
  }
};

// In cluster mode, patterns may only lead to keys of the slot that is being sorted. A file may be from
// the server's time as a standalone one.
bool slot_allowed(const Call& call, Slice pattern, const char* option) {
  if (!call.ks().clustered() || call.execution.origin == Origin::kFile) return true;
  if (pattern_slot(call, pattern) == call.key(1).slot) return true;
  call.reply().errorf(
      "ERR %s option of SORT denied in Cluster mode when keys formed by the pattern may be in different "
      "slots.",
      option);
  return false;
}

// Requires read access to all keys, since a pattern may name any key. Returns false after replying with an
// error.
bool user_allowed(const Call& call, const char* option) {
  if (may_read_all_keys(call.core, call.client.user, call.command, call.argv, call.client.db)) return true;
  call.reply().errorf("ERR %s option of SORT denied due to insufficient ACL permissions.", option);
  return false;
}

bool parse_sort_options(const Call& call, bool may_store, SortOptions* o) {
  for (int i = 2; i < call.argc(); i++) {
    const Slice word = call.arg(i);
    const int more = call.argc() - i - 1;
    if (equals_nocase(word, "asc")) {
      o->descending = false;
    } else if (equals_nocase(word, "desc")) {
      o->descending = true;
    } else if (equals_nocase(word, "alpha")) {
      o->alpha = true;
    } else if (equals_nocase(word, "limit") && more >= 2) {
      if (!parse_i64(call.arg(i + 1), &o->offset) || !parse_i64(call.arg(i + 2), &o->count)) {
        return call.not_an_integer(), false;
      }
      i += 2;
    } else if (may_store && equals_nocase(word, "store") && more >= 1) {
      o->store = ++i;
    } else if (equals_nocase(word, "by") && more >= 1) {
      o->by.emplace(call.arg(++i));
      if (!o->by->refers()) {
        o->sorted = false;
      } else if (!slot_allowed(call, call.arg(i), "BY") || !user_allowed(call, "BY")) {
        return false;
      }
    } else if (equals_nocase(word, "get") && more >= 1) {
      o->get.emplace_back(call.arg(++i));
      if (!o->get.back().element() && !slot_allowed(call, call.arg(i), "GET")) return false;
      if (!user_allowed(call, "GET")) return false;
    } else {
      return call.syntax_error(), false;
    }
  }
  return true;
}

// An element with its sort key: a score or, with ALPHA, a text weight.
struct Sortable {
  Slice text;
  Slice weight;  // null data: no weight, which sorts first
  double score;
  size_t index;  // original position; the final tie-breaker
};

// An arena for strings that live as long as the command.
class Texts {
 public:
  Slice keep(Slice s) {
    char* const p = room(s.size);
    if (s.size > 0) memcpy(p, s.data, s.size);
    return {p, s.size};
  }
  // Appends a NUL.
  Slice keep_terminated(Slice s) {
    char* const p = room(s.size + 1);
    if (s.size > 0) memcpy(p, s.data, s.size);
    p[s.size] = '\0';
    return {p, s.size};
  }

 private:
  char* room(size_t n) {
    constexpr size_t kBlock = 16384;
    if (n > left_ || free_ == nullptr) {
      const size_t block = std::max(n, kBlock);
      blocks_.push_back(std::make_unique<char[]>(block));
      free_ = blocks_.back().get();
      left_ = block;
    }
    char* const p = free_;
    free_ += n;
    left_ -= n;
    return p;
  }

  std::vector<std::unique_ptr<char[]>> blocks_;
  char* free_ = nullptr;
  size_t left_ = 0;
};

// The text before the first NUL.
Slice up_to_nul(Slice s) {
  return {s.data, static_cast<size_t>(std::find(s.begin(), s.end(), '\0') - s.begin())};
}

class Sort {
 public:
  Sort(const Call& call, const SortOptions& options) : call_(call), o_(options), lookup_(call) {}

  // Collects the elements of the value (nullptr: a missing key) and sets the LIMIT window.
  void load(const Entry* e);
  // Sorts. Returns false if a weight is not a number.
  bool order();
  // Whether the cold values of BY, or after order() those of GET, can be loaded.
  bool weights_fit() {
    return !o_.by || lookup_.fits(elements_.size(), [this](size_t i) { return weight_lookup(i); });
  }
  bool results_fit() {
    return lookup_.fits(size() * o_.get.size(), [this](size_t i) { return result_lookup(i); });
  }
  void reply();
  // Stores the result as a list at the destination, and replies with its length.
  void store();

 private:
  [[nodiscard]] SortLookup::Wanted weight_lookup(size_t i) const {
    return {o_.by ? &*o_.by : nullptr, elements_[i].text};
  }
  [[nodiscard]] SortLookup::Wanted result_lookup(size_t i) const {
    return {&o_.get[i % o_.get.size()], elements_[static_cast<size_t>(first_) + i / o_.get.size()].text};
  }
  void window(size_t elements);
  void load_list(CollectionView c);
  void load_set(CollectionView c);
  void load_zset(CollectionView c);
  void add(Slice text) { elements_.push_back({text, {}, 0, elements_.size()}); }
  void weigh(Sortable* s, const SortValue& v);
  [[nodiscard]] size_t size() const { return static_cast<size_t>(end_ - first_); }
  // Calls f for each value to reply with or store: the elements, or their GET lookups.
  template <class F>
  void results(F&& f);

  const Call& call_;
  const SortOptions& o_;
  SortLookup lookup_;
  Texts texts_;
  std::vector<Sortable> elements_;
  int64_t first_ = 0, end_ = 0;  // the window of LIMIT in elements_
  bool numbers_ = true;
  bool is_portable_ = true;  // see is_portable_float()
};

// A negative offset means 0, and a negative count means all remaining elements.
void Sort::window(size_t elements) {
  const auto n = static_cast<int64_t>(elements);
  first_ = std::clamp<int64_t>(o_.offset, 0, n);
  end_ = o_.count < 0 ? n : first_ + std::min(o_.count, n - first_);
}

void Sort::load(const Entry* e) {
  if (e == nullptr) return;
  const CollectionView c = e->collection();
  if (e->type() == Type::kList) {
    load_list(c);
  } else if (e->type() == Type::kSet) {
    load_set(c);
  } else {
    load_zset(c);
  }
}

void Sort::load_list(CollectionView c) {
  const size_t n = list_size(c);
  window(n);
  size_t from = 0;
  size_t count = n;
  if (!o_.sorted) {
    // Without sorting, read only the LIMIT window.
    from = o_.descending ? n - static_cast<size_t>(first_) - 1 : static_cast<size_t>(first_);
    count = size();
    first_ = 0;
    end_ = static_cast<int64_t>(count);
  }
  if (count == 0) return;
  elements_.reserve(count);
  ListReader reader(c, from, !o_.sorted && o_.descending ? ListEnd::kHead : ListEnd::kTail);
  char tmp[kInt64Chars + 1];
  // Copy the elements: those of a compressed node are freed when the reader advances.
  while (elements_.size() < count && reader.next()) add(texts_.keep(reader.item().str(tmp)));
}

void Sort::load_set(CollectionView c) {
  window(set_size(c));
  elements_.reserve(set_size(c));
  char tmp[kInt64Chars + 1];
  set_for_each(c, [&](const SetItem& item) {
    add(item.is_int ? texts_.keep(item.str(tmp)) : item.text);
    return true;
  });
}

void Sort::load_zset(CollectionView c) {
  // Valkey converts a listpack to a skiplist for sorting and leaves it so, which OBJECT ENCODING shows.
  if (c.encoding == Encoding::kListpack) {
    KeyWriter key = write_key(call_, 1, Lookup::kRaw);
    zset_make_skiplist(&key.edit(), call_.core.settings.encodings);
    key.unchanged();
    c = key.view();
  }
  const size_t n = zset_size(c);
  window(n);
  size_t rank = 0;
  size_t count = n;
  if (!o_.sorted) {
    rank = o_.descending ? n - static_cast<size_t>(first_) - 1 : static_cast<size_t>(first_);
    count = size();
    first_ = 0;
    end_ = static_cast<int64_t>(count);
  }
  if (count == 0) return;
  elements_.reserve(count);
  char unused[kInt64Chars + 1];
  ZsetCursor at(c, rank);
  for (size_t i = 0; i < count; i++) {
    add(at.member(unused));
    !o_.sorted&& o_.descending ? at.prev() : at.next();
  }
}

// Records an element's sort key.
void Sort::weigh(Sortable* s, const SortValue& v) {
  if (!v.found) return;
  if (!o_.alpha) {
    // Text after a NUL is ignored.
    const Slice text = up_to_nul(v.text);
    if (parse_double(text, &s->score)) return;
    is_portable_ = false;
    if (text.empty() || !parse_as_strtod(text, &s->score) || errno == ERANGE) numbers_ = false;
    return;
  }
  const bool is_stable = v.text.data == s->text.data || v.buffer != nullptr;
  if (o_.store != 0) {
    s->weight = is_stable ? v.text : texts_.keep(v.text);
  } else if (call_.core.collation.by_bytes()) {
    const Slice text = up_to_nul(v.text);
    s->weight = is_stable ? text : texts_.keep(text);
  } else {
    s->weight = texts_.keep_terminated(up_to_nul(v.text));
  }
}

bool Sort::order() {
  if (o_.by) {
    lookup_.run(
        elements_.size(), [&](size_t i) { return weight_lookup(i); },
        [&](size_t i, const SortValue& v) { weigh(&elements_[i], v); });
  } else {
    for (Sortable& s : elements_) weigh(&s, {true, s.text, nullptr});
  }
  if (!numbers_) return false;

  const auto arrange = [&](auto&& difference) {
    const auto before = [&](const Sortable& a, const Sortable& b) {
      const int d = difference(a, b);
      if (d != 0) return o_.descending ? d > 0 : d < 0;
      return a.index < b.index;
    };
    // A partial sort is cheaper when the window is near the start of many elements.
    constexpr size_t kFew = 8;
    const auto end = static_cast<size_t>(end_);
    if (end < elements_.size() / kFew) {
      std::partial_sort(elements_.begin(), elements_.begin() + end_, elements_.end(), before);
    } else {
      std::sort(elements_.begin(), elements_.end(), before);
    }
  };
  const auto none_first = [](const Sortable& a, const Sortable& b) {
    return static_cast<int>(a.weight.data != nullptr) - static_cast<int>(b.weight.data != nullptr);
  };
  if (!o_.alpha) {
    arrange([](const Sortable& a, const Sortable& b) {
      return a.score < b.score ? -1 : a.score > b.score ? 1 : compare(a.text, b.text);
    });
  } else if (o_.store != 0 || call_.core.collation.by_bytes()) {
    arrange([&](const Sortable& a, const Sortable& b) {
      const int d = none_first(a, b);
      return d != 0 ? d : compare(a.weight, b.weight);
    });
  } else {
    arrange([&](const Sortable& a, const Sortable& b) {
      const int d = none_first(a, b);
      if (d != 0 || a.weight.data == nullptr) return d;
      return call_.core.collation.compare(a.weight.data, b.weight.data);
    });
  }
  return true;
}

template <class F>
void Sort::results(F&& f) {
  const Sortable* const first = elements_.data() + first_;
  if (o_.get.empty()) {
    for (size_t i = 0; i < size(); i++) f(SortValue{true, first[i].text, nullptr});
    return;
  }
  const size_t patterns = o_.get.size();
  lookup_.run(
      size() * patterns, [&](size_t i) { return result_lookup(i); },
      [&](size_t /*i*/, const SortValue& v) { f(v); });
}

void Sort::reply() {
  Reply& reply = call_.reply();
  reply.array(static_cast<int64_t>(size() * std::max<size_t>(o_.get.size(), 1)));
  results([&](const SortValue& v) {
    if (!v.found) {
      reply.null();
    } else if (v.is_cold_or_compressed) {
      reply_copy(call_, v.buffer, v.text);
    } else if (v.buffer != nullptr) {
      reply.bulk(v.buffer, v.text);
    } else {
      reply.bulk(v.text);
    }
  });
}

void propagate_list(const Call& call, Slice key, CollectionView list) {
  propagate_overwrite(call, key);
  PropagationBatch batch(call, "RPUSH", key);
  char tmp[kInt64Chars + 1];
  for (ListReader reader(list, 0, ListEnd::kTail); reader.next();) batch.add({reader.item().str(tmp)});
  batch.flush();
}

void Sort::store() {
  const EncodingLimits& limits = call_.core.settings.encodings;
  const KeyRef k = call_.key(o_.store);
  const size_t n = size() * std::max<size_t>(o_.get.size(), 1);
  // If BY or GET reads other keys, the result is propagated instead of the command. A replica that ran the
  // command would see expired hash fields, and might order elements of equal weight differently.
  const bool propagate_result = call_.propagating() && (o_.reads_other_keys() || !is_portable_);
  if (n == 0) {
    if (delete_destination(call_, k) && propagate_result) propagate_overwrite(call_, k.key);
    return call_.reply().integer(0);
  }
  // Start with a quicklist, as Valkey does, so that the list is split into the same nodes as in Valkey.
  Collection list{Encoding::kQuicklist, Quicklist::make(limits)};
  // Each GET multiplies the result, so a short request can ask for a list that would never fit.
  const size_t most = o_.get.empty() ? SIZE_MAX : memory_room(call_).bytes;
  int64_t room =
      std::max(static_cast<int64_t>(std::min<size_t>(most, INT64_MAX)), call_.core.settings.maxmemory);
  const size_t limit = database_value_limit(call_);
  const bool is_limit_tighter = limit < static_cast<size_t>(room);
  if (is_limit_tighter) room = static_cast<int64_t>(limit);
  results([&](const SortValue& v) {
    if (room >= 0) room -= static_cast<int64_t>(v.text.size) + 1;
    if (room >= 0) list_push(list, ListEnd::kTail, {v.text, v.buffer}, limits);
  });
  if (room < 0) {
    value_destroy(Entry::make_collection(k.key, Type::kList, list));
    return call_.reply().error(
        refuse_oom(call_, is_limit_tighter ? MemoryLimit::kDatabase : MemoryLimit::kSortResult));
  }
  list_settle(list, limits);
  if (propagate_result) propagate_list(call_, k.key, list);
  KeyWriter key = write_key(call_, k, Lookup::kReplace);
  if (key.exists() && key.entry()->type() == Type::kList) key.wake_blocked();
  key.set(Entry::make_collection(k.key, Type::kList, list));
  key.changed(kNotifyList, "sortstore", n);
  call_.reply().integer(static_cast<int64_t>(n));
}

void sort_generic(const Call& call, bool may_store) {
  SortOptions options;
  if (!parse_sort_options(call, may_store, &options)) return;
  const Entry* e = call.ks().lookup_read(call.db(), call.key(1));
  if (e != nullptr && e->type() != Type::kSet && e->type() != Type::kList && e->type() != Type::kZset) {
    return call.wrong_type();
  }
  if (!options.sorted && e != nullptr && e->type() == Type::kSet &&
      (options.store != 0 || call.client.flags.fake)) {
    // A set's order depends on its hash table, but a stored result or one seen by a script must be
    // deterministic.
    options.sorted = options.alpha = true;
    options.by.reset();
  }
  const MemoryLimit limit = call.core.tier != nullptr ? MemoryLimit::kTierLoad : MemoryLimit::kProcessCeiling;
  Sort sort(call, options);
  sort.load(e);
  if (options.sorted && !sort.weights_fit()) return call.reply().error(refuse_oom(call, limit));
  if (options.sorted && !sort.order()) {
    return call.reply().error("ERR One or more scores can't be converted into double");
  }
  if (!sort.results_fit()) return call.reply().error(refuse_oom(call, limit));
  options.store != 0 ? sort.store() : sort.reply();
}

void sort_command(Call& call) { sort_generic(call, true); }
void sort_ro_command(Call& call) { sort_generic(call, false); }

}  // namespace

void register_sort_commands(HandlerMap& map) {
  map["sort"] = sort_command;
  map["sort_ro"] = sort_ro_command;
}

}  // namespace kvasir
