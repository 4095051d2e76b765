// Lists: pushing, reading, and changes by index or value. Popping is in list_pop.cc.
#include <algorithm>
#include <limits>

#include "base/math/numbers.h"
#include "commands/integer_args.h"
#include "commands/slicing.h"
#include "datatypes/list/descriptor.h"
#include "datatypes/list/list_value.h"

namespace kvasir {

void reply_items(Reply& reply, CollectionView list, size_t start, size_t count, ListEnd towards) {
  reply.array(static_cast<int64_t>(count));
  ListReader reader(list, start, towards);
  ReplyBatch batch(reply);
  if (towards == ListEnd::kTail) {
    ListItem item;
    YieldPoints points;
    for (; count > 0 && reader.take(&item); count--) {
      write_item(batch, item);
      points.pass();
    }
    return;
  }
  for (; count > 0 && reader.next(); count--) write_item(batch, reader.item());
}

namespace {

// ------------------------------------------------------------------ pushing

// If a new list has at most this much text, its exact size is computed before it is allocated.
constexpr size_t kSingleListAllocation = 1024;

void push(Call& call, ListEnd end, bool only_existing) {
  KeyWriter key = write_key(call, 1, only_existing ? Lookup::kWrite : Lookup::kUpsert);
  if (!check_type(call, key, Type::kList)) return;
  if (!key.exists() && only_existing) return call.reply().integer(0);
  const EncodingLimits& limits = encoding_limits(call);
  const int count = call.argc() - 2;
  size_t bytes = call.arg(2).size;
  for (int i = 3; i < call.argc(); i++) bytes += call.arg(i).size;

  if (!key.exists()) {
    // Allocate the exact size up front, unless the list is large enough to be split into nodes.
    size_t cost = 0;
    for (int i = 2; i < call.argc() && bytes <= kSingleListAllocation; i++)
      cost += Listpack::cost(call.arg(i));
    key.create(Type::kList, list_make(cost));
  } else {
    key.wake_blocked();  // BLMOVEM EXACTLY waits for a list to grow
  }
  Collection& c = key.edit();
  list_prepare(c, bytes, static_cast<size_t>(count), limits);
  for (int i = 2; i < call.argc(); i++) {
    list_push(c, end, {call.arg(i), call.bufs == nullptr ? nullptr : call.bufs[i]}, limits);
  }
  key.changed(kNotifyList, push_event(end), static_cast<uint64_t>(count));
  call.reply().integer(static_cast<int64_t>(list_size(c)));
}

void lpush_command(Call& call) { push(call, ListEnd::kHead, false); }
void rpush_command(Call& call) { push(call, ListEnd::kTail, false); }
void lpushx_command(Call& call) { push(call, ListEnd::kHead, true); }
void rpushx_command(Call& call) { push(call, ListEnd::kTail, true); }

void linsert_command(Call& call) {
  const bool after = equals_nocase(call.arg(2), "AFTER");
  if (!after && !equals_nocase(call.arg(2), "BEFORE")) return call.syntax_error();
  KeyWriter key = write_key(call, 1);
  if (!key.exists()) return call.reply().integer(0);
  if (!check_type(call, key, Type::kList)) return;
  const EncodingLimits& limits = encoding_limits(call);
  Collection& c = key.edit();
  // Like Valkey, convert before checking that the pivot exists.
  list_prepare(c, call.arg(4).size, 1, limits);
  const bool inserted = list_insert(c, call.arg(3), after,
                                    {call.arg(4), call.bufs == nullptr ? nullptr : call.bufs[4]}, limits);
  key.changed(kNotifyList, "linsert", inserted ? 1 : 0);
  if (inserted) key.wake_blocked();
  call.reply().integer(inserted ? static_cast<int64_t>(list_size(c)) : -1);
}

// ------------------------------------------------------------------ reading

void llen_command(Call& call) {
  const Entry* e = call.ks().lookup_read(call.db(), call.key(1));
  if (e != nullptr && e->type() != Type::kList) return call.wrong_type();
  call.reply().integer(e == nullptr ? 0 : static_cast<int64_t>(list_size(e->collection())));
}

// Resolves an index that counts from the end if negative. Returns false if it is out of range.
bool resolve_index(CollectionView c, int64_t index, size_t* at) {
  const auto size = static_cast<int64_t>(list_size(c));
  if (index < 0) index += size;
  *at = static_cast<size_t>(index);
  return index >= 0 && index < size;
}

void lindex_command(Call& call) {
  const Entry* e = call.ks().lookup_read(call.db(), call.key(1));
  if (e == nullptr) {
    call.reply().null();
    return;
  }
  if (e->type() != Type::kList) return call.wrong_type();
  int64_t index;
  if (!parse_i64(call.arg(2), &index)) return call.not_an_integer();
  const CollectionView c = e->collection();
  size_t at;
  if (!resolve_index(c, index, &at)) {
    call.reply().null();
    return;
  }
  ListReader reader(c, at, ListEnd::kTail);
  if (reader.next()) reply_item(call, reader.item());
}

// Converts an inclusive range, with negative indexes from the end, to [start, start + count) within `size`.
void resolve_range(int64_t first, int64_t last, size_t size, size_t* start, size_t* count) {
  const auto n = static_cast<int64_t>(size);
  if (first < 0) first = first + n < 0 ? 0 : first + n;
  if (last < 0) last += n;
  if (last >= n) last = n - 1;
  const bool empty = first > last || first >= n;
  *start = empty ? 0 : static_cast<size_t>(first);
  *count = empty ? 0 : static_cast<size_t>(last - first + 1);
}

void lrange_command(Call& call) {
  int64_t first, last;
  if (!parse_i64(call.arg(2), &first) || !parse_i64(call.arg(3), &last)) return call.not_an_integer();
  const Entry* e = call.ks().lookup_read(call.db(), call.key(1));
  if (e == nullptr) {
    call.reply().array(0);
    return;
  }
  if (e->type() != Type::kList) return call.wrong_type();
  const CollectionView c = e->collection();
  size_t start, count;
  resolve_range(first, last, list_size(c), &start, &count);
  reply_from(call, *e, count, list_size(c),
             [=](Reply& reply) { reply_items(reply, c, start, count, ListEnd::kTail); });
}

struct PositionOptions {
  int64_t rank = 1;
  int64_t count = -1;  // -1: no COUNT, so the reply is a single number
  int64_t maxlen = 0;
};

bool parse_position_options(Call& call, PositionOptions* o) {
  constexpr int64_t kMax = std::numeric_limits<int64_t>::max();
  for (int i = 3; i < call.argc(); i += 2) {
    const Slice name = call.arg(i);
    if (i + 1 == call.argc()) {
      call.syntax_error();
      return false;
    }
    if (equals_nocase(name, "RANK")) {
      if (!parse_in_range(call, i + 1, -kMax, kMax, &o->rank)) return false;
      if (o->rank == 0) {
        call.reply().error(
            "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use "
            "negative to start from the end of the list");
        return false;
      }
    } else if (equals_nocase(name, "COUNT")) {
      if (!parse_positive(call, i + 1, &o->count, "ERR COUNT can't be negative")) return false;
    } else if (equals_nocase(name, "MAXLEN")) {
      if (!parse_positive(call, i + 1, &o->maxlen, "ERR MAXLEN can't be negative")) return false;
    } else {
      call.syntax_error();
      return false;
    }
  }
  return true;
}

void lpos_command(Call& call) {
  PositionOptions o;
  if (!parse_position_options(call, &o)) return;
  const bool several = o.count != -1;
  const Entry* e = call.ks().lookup_read(call.db(), call.key(1));
  if (e == nullptr) {
    several ? call.reply().array(0) : call.reply().null();
    return;
  }
  if (e->type() != Type::kList) return call.wrong_type();
  const bool forward = o.rank > 0;
  const int64_t rank = forward ? o.rank : -o.rank;
  const CollectionView c = e->collection();
  const auto size = static_cast<int64_t>(list_size(c));
  ListReader reader(c, forward ? 0 : static_cast<size_t>(size - 1),
                    forward ? ListEnd::kTail : ListEnd::kHead);
  const ListpackNeedle needle(call.arg(2));
  const Output::Mark mark = several ? call.reply().begin_aggregate() : Output::Mark{};
  int64_t matches = 0;
  int64_t found = 0;
  for (int64_t i = 0; (o.maxlen == 0 || i < o.maxlen) && reader.next(); i++) {
    if (!reader.equals(needle) || ++matches < rank) continue;
    call.reply().integer(forward ? i : size - 1 - i);
    found++;
    if (!several || found == o.count) break;
  }
  if (several) {
    call.reply().end_array(mark, found);
  } else if (found == 0) {
    call.reply().null();
  }
}

// ------------------------------------------------------------------ changing

void lset_command(Call& call) {
  KeyWriter key = write_key(call, 1);
  if (!key.exists()) return call.reply().error("ERR no such key");
  if (!check_type(call, key, Type::kList)) return;
  int64_t index;
  if (!parse_i64(call.arg(2), &index)) return call.not_an_integer();
  const EncodingLimits& limits = encoding_limits(call);
  Collection& c = key.edit();
  list_prepare(c, call.arg(3).size, 1, limits);
  size_t at;
  const bool there = resolve_index(c, index, &at);
  if (there) {
    list_replace(c, at, {call.arg(3), call.bufs == nullptr ? nullptr : call.bufs[3]}, limits);
    list_shrunk(c, limits);
  }
  key.changed(kNotifyList, "lset", there ? 1 : 0);
  there ? call.reply().ok() : call.reply().error("ERR index out of range");
}

void lrem_command(Call& call) {
  constexpr int64_t kMax = std::numeric_limits<int64_t>::max();
  int64_t count;
  if (!parse_in_range(call, 2, -kMax, kMax, &count)) return;
  KeyWriter key = write_key(call, 1);
  if (!key.exists()) return call.reply().integer(0);
  if (!check_type(call, key, Type::kList)) return;
  Collection& c = key.edit();
  const size_t removed = list_remove(c, call.arg(3), static_cast<size_t>(count < 0 ? -count : count),
                                     count < 0 ? ListEnd::kTail : ListEnd::kHead);
  if (removed > 0) shrink_list(call, c);
  key.changed(kNotifyList, "lrem", removed);
  call.reply().integer(static_cast<int64_t>(removed));
}

// Removes elements from both ends of a quicklist. Each step removes a whole node where possible, because a
// snapshot can take over a deleted node without copying it.
void trim_in_steps(Collection& c, size_t head, size_t tail) {
  auto& list = *static_cast<Quicklist*>(c.data);
  YieldPoints points;
  for (size_t n; (n = std::min<size_t>(tail, list.last_node()->count)) > 0; tail -= n) {
    list.erase(list.size() - n, n);
    points.pass();
  }
  for (size_t n; (n = std::min<size_t>(head, list.first_node()->count)) > 0; head -= n) {
    list.erase(0, n);
    points.pass();
  }
}

void ltrim_command(Call& call) {
  int64_t first, last;
  if (!parse_i64(call.arg(2), &first) || !parse_i64(call.arg(3), &last)) return call.not_an_integer();
  KeyWriter key = write_key(call, 1);
  if (!key.exists()) return call.reply().ok();
  if (!check_type(call, key, Type::kList)) return;
  const size_t size = list_size(key.view());
  size_t start, count;
  resolve_range(first, last, size, &start, &count);
  const size_t tail = size - start - count;
  const bool partial = count > 0 && key.view().encoding == Encoding::kQuicklist;
  const Slicing how = partial ? plan_work(call, *key.entry(), size - count, size) : Slicing::kWhole;
  if (how == Slicing::kQueued) return;
  if (how == Slicing::kSliced) {
    edit_in_slices(call, key, [start, tail, limits = encoding_limits(call)](Collection& c, Reply& reply) {
      trim_in_steps(c, start, tail);
      list_shrunk(c, limits);
      reply.ok();
    });
  } else if (count == 0) {
    key.remove_all_elements();
    call.reply().ok();
  } else {
    Collection& c = key.edit();
    list_erase(c, start + count, tail);
    list_erase(c, 0, start);
    shrink_list(call, c);
    call.reply().ok();
  }
  key.changed_without_event(size - count);
  // Valkey sends this event even if nothing was trimmed.
  key.add_event(kNotifyList, "ltrim");
}

}  // namespace

void register_list_commands(HandlerMap& map) {
  map["lpush"] = lpush_command;
  map["rpush"] = rpush_command;
  map["lpushx"] = lpushx_command;
  map["rpushx"] = rpushx_command;
  map["linsert"] = linsert_command;
  map["llen"] = llen_command;
  map["lindex"] = lindex_command;
  map["lrange"] = lrange_command;
  map["lpos"] = lpos_command;
  map["lset"] = lset_command;
  map["lrem"] = lrem_command;
  map["ltrim"] = ltrim_command;
}

}  // namespace kvasir
