// LMOVEM and BLMOVEM: moving several elements from one list to another, or within a list.
#include <algorithm>
#include <limits>

#include "base/math/numbers.h"
#include "commands/block_timeout.h"
#include "commands/integer_args.h"
#include "commands/propagation_batch.h"
#include "datatypes/list/descriptor.h"
#include "datatypes/list/list_value.h"

namespace kvasir {

namespace {

struct MoveManyArguments {
  ListEnd from, to;
  int64_t count = 1;
  bool exactly = false;
  bool keep_order = false;  // BULK; with OBO the elements are pushed in the order of popping
};

// LEFT|RIGHT LEFT|RIGHT, and [COUNT|EXACTLY n OBO|BULK] from argument `at` on. False: an error was replied.
bool parse_move_many(const Call& call, int at, MoveManyArguments* a) {
  if (!parse_end(call, 3, &a->from) || !parse_end(call, 4, &a->to)) return false;
  if (call.argc() == at) return true;
  if (call.argc() == at + 3) {
    a->exactly = equals_nocase(call.arg(at), "exactly");
    a->keep_order = equals_nocase(call.arg(at + 2), "bulk");
    if (a->exactly || equals_nocase(call.arg(at), "count")) {
      constexpr int64_t kMost = std::numeric_limits<int64_t>::max();
      if (!parse_in_range(call, at + 1, 1, kMost, &a->count, "ERR count should be greater than 0"))
        return false;
      if (a->keep_order || equals_nocase(call.arg(at + 2), "obo")) return true;
    }
  }
  call.syntax_error();
  return false;
}

ListEnd opposite_end(ListEnd end) { return end == ListEnd::kHead ? ListEnd::kTail : ListEnd::kHead; }

// The index of the first of the `count` elements at an end.
size_t start_at_end(CollectionView list, ListEnd end, size_t count) {
  return end == ListEnd::kHead ? 0 : list_size(list) - count;
}

// Calls visit(const ListValue&) for the `count` elements nearest to `end`, in the direction `towards`.
template <class Visit>
void each_at_end(CollectionView list, ListEnd end, size_t count, ListEnd towards, const Visit& visit) {
  const size_t start = start_at_end(list, end, count);
  ListReader reader(list, towards == ListEnd::kTail ? start : start + count - 1, towards);
  char tmp[kInt64Chars + 1];
  for (; count > 0 && reader.next(); count--) {
    const ListItem item = reader.item();
    visit(ListValue{item.str(tmp), item.buffer});
  }
}

void push_moved(const Call& call, Collection& list, ListEnd end, const ListValue& value) {
  list_prepare(list, value.text.size, 1, encoding_limits(call));
  list_push(list, end, value, encoding_limits(call));
}

// Copies the elements to the end a.to of another list.
void copy_moved(const Call& call, const MoveManyArguments& a, size_t count, CollectionView source,
                Collection& target) {
  const ListEnd towards = a.keep_order ? a.to : opposite_end(a.from);
  each_at_end(source, a.from, count, towards,
              [&](const ListValue& value) { push_moved(call, target, a.to, value); });
}

// Replies with the elements that have arrived in `target`, and propagates the move as pushes and a pop.
void report_moved(const Call& call, const MoveManyArguments& a, size_t count, CollectionView target) {
  reply_items(call.reply(), target, start_at_end(target, a.to, count), count, ListEnd::kTail);
  if (!call.propagating()) return;
  char digits[kInt64Chars + 1];
  const Slice number(digits, format_i64(digits, static_cast<int64_t>(count)));
  // If source and destination are the same end of one list, the pop must be propagated first. The exception
  // is a pop that would empty the list and so drop the list's TTL. Then the pushes come first, and the old
  // elements are popped from the other end.
  const bool in_place = call.arg(1) == call.arg(2) && a.from == a.to;
  const bool pop_first = in_place && count < list_size(target);
  if (pop_first) call.propagation().also({pop_name(a.from), call.arg(1), number});
  PropagationBatch pushes(call, a.to == ListEnd::kHead ? "LPUSH" : "RPUSH", call.arg(2));
  each_at_end(target, a.to, count, a.to, [&](const ListValue& value) { pushes.add({value.text}); });
  pushes.flush();
  if (!pop_first)
    call.propagation().also({pop_name(in_place ? opposite_end(a.from) : a.from), call.arg(1), number});
}

void move_within_list(const Call& call, const MoveManyArguments& a, size_t count, KeyWriter& key) {
  Collection& list = key.edit();
  Collection moved = list_make();
  copy_moved(call, a, count, list, moved);
  list_erase(list, start_at_end(list, a.from, count), count);
  each_at_end(moved, a.to, count, a.to, [&](const ListValue& value) { push_moved(call, list, a.to, value); });
  kListOps.destroy(moved);
  report_moved(call, a, count, list);
  key.changed(kNotifyList, pop_event(a.from), count);
  key.add_event(kNotifyList, push_event(a.to));
}

// False: the source has too few elements, and nothing was replied.
bool move_many(const Call& call, const MoveManyArguments& a) {
  KeyWriter source = write_key(call, 1);
  if (!source.exists()) return false;
  if (!check_type(call, source, Type::kList)) return true;
  const auto wanted = static_cast<size_t>(a.count);
  const size_t count = std::min(wanted, list_size(source.view()));
  if (a.exactly && count < wanted) return false;
  if (call.arg(1) == call.arg(2)) {
    move_within_list(call, a, count, source);
    return true;
  }
  KeyWriter target = write_key(call, 2);
  if (!check_type(call, target, Type::kList)) return true;
  Collection& from = source.edit();
  Collection& to = target.exists() ? target.edit() : target.create(Type::kList, list_make());
  copy_moved(call, a, count, from, to);
  report_moved(call, a, count, to);
  target.changed_uncounted();
  target.add_event(kNotifyList, push_event(a.to));
  target.wake_blocked();
  target.finish();
  list_erase(from, start_at_end(from, a.from, count), count);
  shrink_list(call, from);
  source.changed(kNotifyList, pop_event(a.from), count);
  return true;
}

void lmovem_command(Call& call) {
  MoveManyArguments a;
  if (parse_move_many(call, 5, &a) && !move_many(call, a)) call.reply().null_array();
}

void blmovem_command(Call& call) {
  MoveManyArguments a;
  int64_t deadline_ms;
  if (!parse_move_many(call, 6, &a) || !parse_block_seconds(call, 5, &deadline_ms)) return;
  if (move_many(call, a)) return;
  if (!call.may_block()) return call.reply().null_array();
  call.block(Type::kList, {call.arg(1).str()}, deadline_ms);
}

}  // namespace

void register_list_move_commands(HandlerMap& map) {
  map["lmovem"] = lmovem_command;
  map["blmovem"] = blmovem_command;
}

}  // namespace kvasir
