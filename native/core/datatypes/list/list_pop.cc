// Popping and moving list elements: LPOP, LMOVE, LMPOP and their variants, including the blocking ones.
#include <algorithm>
#include <limits>
#include <string>
#include <vector>

#include "base/math/numbers.h"
#include "commands/block_timeout.h"
#include "commands/integer_args.h"
#include "datatypes/list/descriptor.h"
#include "datatypes/list/list_value.h"

namespace kvasir {

namespace {

void declare_pop(const Call& call, KeyWriter& key, ListEnd end, size_t count) {
  shrink_list(call, key.edit());
  key.changed(kNotifyList, pop_event(end), count);
}

// Pops the first or last element and replies with it.
void pop_one(const Call& call, KeyWriter& key, ListEnd end) {
  Collection& c = key.edit();
  const size_t at = end == ListEnd::kHead ? 0 : list_size(c) - 1;
  {
    ListReader reader(c, at, ListEnd::kTail);
    if (reader.next()) reply_item(call, reader.item());
  }
  list_erase(c, at, 1);
  declare_pop(call, key, end, 1);
}

// Pops `count` elements, which must exist, and replies with an array.
void pop_many(const Call& call, KeyWriter& key, ListEnd end, size_t count) {
  Collection& c = key.edit();
  const size_t size = list_size(c);
  if (end == ListEnd::kHead) {
    reply_items(call.reply(), c, 0, count, ListEnd::kTail);
    list_erase(c, 0, count);
  } else {
    reply_items(call.reply(), c, size - 1, count, ListEnd::kHead);
    list_erase(c, size - count, count);
  }
  declare_pop(call, key, end, count);
}

void pop(Call& call, ListEnd end) {
  if (call.argc() > 3) {
    call.reply().errorf("ERR wrong number of arguments for '%s' command", call.command.fullname.c_str());
    return;
  }
  const bool several = call.argc() == 3;
  int64_t count = 1;
  if (several && !parse_positive(call, 2, &count)) return;
  KeyWriter key = write_key(call, 1);
  if (!key.exists()) {
    several ? call.reply().null_array() : call.reply().null();
    return;
  }
  if (!check_type(call, key, Type::kList)) return;
  if (!several) {
    pop_one(call, key, end);
  } else if (count == 0) {
    call.reply().array(0);
  } else {
    pop_many(call, key, end, std::min(static_cast<size_t>(count), list_size(key.view())));
  }
}

void lpop_command(Call& call) { pop(call, ListEnd::kHead); }
void rpop_command(Call& call) { pop(call, ListEnd::kTail); }

// ------------------------------------------------------------------ moving

// Moves an element within one list.
void rotate(const Call& call, KeyWriter& key, ListEnd from, ListEnd to) {
  const EncodingLimits& limits = encoding_limits(call);
  Collection& c = key.edit();
  const size_t at = from == ListEnd::kHead ? 0 : list_size(c) - 1;
  std::string text;
  ConstStrRef buffer;
  size_t counted;
  {
    ListReader reader(c, at, ListEnd::kTail);
    reader.next();
    const ListItem item = reader.item();
    char tmp[kInt64Chars + 1];
    if (item.buffer != nullptr) {
      buffer = ConstStrRef(item.buffer->retain());
    } else {
      text = item.str(tmp).str();
    }
    reply_item(call, item);
    counted = item.is_int && c.encoding == Encoding::kQuicklist ? 0 : item.size();
  }
  // Pop before pushing, so that the list never exceeds its original length.
  list_erase(c, at, 1);
  list_prepare(c, counted, 1, limits);
  list_push(c, to, {buffer ? buffer->slice() : Slice(text), buffer.get()}, limits);
  key.add_event(kNotifyList, push_event(to));
  declare_pop(call, key, from, 1);
}

// False: no element was moved, and null or an error was replied.
bool move_element(Call& call, ListEnd from, ListEnd to) {
  KeyWriter source = write_key(call, 1);
  if (!source.exists()) {
    call.reply().null();
    return false;
  }
  if (!check_type(call, source, Type::kList)) return false;
  if (call.arg(1) == call.arg(2)) {
    rotate(call, source, from, to);
    return true;
  }
  KeyWriter target = write_key(call, 2);
  if (!check_type(call, target, Type::kList)) return false;
  Collection& c = source.edit();
  const size_t at = from == ListEnd::kHead ? 0 : list_size(c) - 1;
  {
    ListReader reader(c, at, ListEnd::kTail);
    reader.next();
    const ListItem item = reader.item();
    char tmp[kInt64Chars + 1];
    const ListValue value{item.str(tmp), item.buffer};
    // Like Valkey, count a quicklist's integer elements as 0 bytes when deciding on the encoding.
    const size_t counted = item.is_int && c.encoding == Encoding::kQuicklist ? 0 : value.text.size;
    const EncodingLimits& limits = encoding_limits(call);
    Collection& to_list = target.exists() ? target.edit() : target.create(Type::kList, list_make());
    list_prepare(to_list, counted, 1, limits);
    list_push(to_list, to, value, limits);
    reply_item(call, item);
  }
  target.changed_uncounted();
  target.add_event(kNotifyList, push_event(to));
  target.wake_blocked();
  target.finish();
  list_erase(c, at, 1);
  declare_pop(call, source, from, 1);
  return true;
}

void lmove_command(Call& call) {
  ListEnd from, to;
  if (parse_end(call, 3, &from) && parse_end(call, 4, &to)) move_element(call, from, to);
}

void rpoplpush_command(Call& call) { move_element(call, ListEnd::kTail, ListEnd::kHead); }

// Returns true if the source key is a list. Otherwise replies or blocks the client, and returns false.
bool source_or_block(Call& call, int64_t deadline_ms) {
  const KeyWriter key = write_key(call, 1);
  if (key.exists()) return check_type(call, key, Type::kList);
  if (!call.may_block()) {
    call.reply().null();
  } else {
    call.block(Type::kList, {call.arg(1).str()}, deadline_ms);
  }
  return false;
}

void move_or_block(Call& call, ListEnd from, ListEnd to, int timeout_arg, std::initializer_list<Slice> as) {
  int64_t deadline_ms;
  if (!parse_block_seconds(call, timeout_arg, &deadline_ms) || !source_or_block(call, deadline_ms)) return;
  if (move_element(call, from, to) && call.propagating()) call.propagation().rewrite(as);
}

void blmove_command(Call& call) {
  ListEnd from, to;
  if (!parse_end(call, 3, &from) || !parse_end(call, 4, &to)) return;
  move_or_block(call, from, to, 5, {"LMOVE", call.arg(1), call.arg(2), call.arg(3), call.arg(4)});
}

void brpoplpush_command(Call& call) {
  move_or_block(call, ListEnd::kTail, ListEnd::kHead, 3, {"RPOPLPUSH", call.arg(1), call.arg(2)});
}

// ------------------------------------------------------------------ popping from several keys

// Pops from the first existing key among arguments first..last: one element, or an array if count >= 0.
// Returns false if no key exists, and true once it has replied, even with an error.
bool pop_from_any(Call& call, int first, int last, ListEnd end, int64_t count) {
  for (int i = first; i <= last; i++) {
    KeyWriter key = write_key(call, i);
    if (!key.exists()) continue;
    if (!check_type(call, key, Type::kList)) return true;
    call.reply().array(2);
    call.reply().bulk(key.name());
    if (count < 0) {
      pop_one(call, key, end);
      if (call.propagating()) call.propagation().rewrite({pop_name(end), key.name()});
      return true;
    }
    const size_t n = std::min(static_cast<size_t>(count), list_size(key.view()));
    pop_many(call, key, end, n);
    if (call.propagating()) {
      char digits[kInt64Chars + 1];
      call.propagation().rewrite(
          {pop_name(end), key.name(), Slice(digits, format_i64(digits, static_cast<int64_t>(n)))});
    }
    return true;
  }
  return false;
}

// count -1: BLPOP, whose reply is one element instead of an array.
void pop_or_block(Call& call, int first, int last, ListEnd end, int64_t count, int timeout_arg) {
  int64_t deadline_ms;
  if (!parse_block_seconds(call, timeout_arg, &deadline_ms)) return;
  if (pop_from_any(call, first, last, end, count)) return;
  if (!call.may_block()) {
    call.reply().null_array();
    return;
  }
  std::vector<std::string> keys;
  keys.reserve(static_cast<size_t>(last - first) + 1);
  for (int i = first; i <= last; i++) keys.push_back(call.arg(i).str());
  call.block(Type::kList, std::move(keys), deadline_ms);
}

void blpop_command(Call& call) {
  pop_or_block(call, 1, call.argc() - 2, ListEnd::kHead, -1, call.argc() - 1);
}
void brpop_command(Call& call) {
  pop_or_block(call, 1, call.argc() - 2, ListEnd::kTail, -1, call.argc() - 1);
}

struct PopManyArgs {
  int first, last;  // keys
  ListEnd end;
  int64_t count = 1;
};

// numkeys key … LEFT|RIGHT [COUNT n], from `arg` on.
bool parse_pop_many(Call& call, int arg, PopManyArgs* a) {
  constexpr int64_t kMax = std::numeric_limits<int64_t>::max();
  int64_t keys;
  if (!parse_in_range(call, arg, 1, kMax, &keys, "ERR numkeys should be greater than 0")) return false;
  if (keys >= call.argc() - arg - 1) {
    call.syntax_error();
    return false;
  }
  a->first = arg + 1;
  a->last = arg + static_cast<int>(keys);
  if (!parse_end(call, a->last + 1, &a->end)) return false;
  bool counted = false;
  for (int i = a->last + 2; i < call.argc(); i += 2) {
    if (counted || !equals_nocase(call.arg(i), "COUNT") || i + 1 == call.argc()) {
      call.syntax_error();
      return false;
    }
    if (!parse_in_range(call, i + 1, 1, kMax, &a->count, "ERR count should be greater than 0")) return false;
    counted = true;
  }
  return true;
}

void lmpop_command(Call& call) {
  PopManyArgs a;
  if (!parse_pop_many(call, 1, &a)) return;
  if (!pop_from_any(call, a.first, a.last, a.end, a.count)) call.reply().null_array();
}

void blmpop_command(Call& call) {
  PopManyArgs a;
  if (parse_pop_many(call, 2, &a)) pop_or_block(call, a.first, a.last, a.end, a.count, 1);
}

}  // namespace

void register_list_pop_commands(HandlerMap& map) {
  map["lpop"] = lpop_command;
  map["rpop"] = rpop_command;
  map["lmove"] = lmove_command;
  map["rpoplpush"] = rpoplpush_command;
  map["lmpop"] = lmpop_command;
  map["blpop"] = blpop_command;
  map["brpop"] = brpop_command;
  map["blmove"] = blmove_command;
  map["brpoplpush"] = brpoplpush_command;
  map["blmpop"] = blmpop_command;
}

}  // namespace kvasir
