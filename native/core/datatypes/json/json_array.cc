// JSON commands for arrays.
#include "datatypes/json/descriptor.h"
#include "datatypes/json/json_query.h"
#include "types/json/writer.h"

namespace kvasir::json {

namespace {

int64_t length_of(Value array) { return static_cast<int64_t>(array.count()); }

// A negative index counts from the end.
int64_t position_in(Value array, int64_t index) { return index < 0 ? index + length_of(array) : index; }

// Inserts the arguments from `first_value` on before `index`, or at the end.
void insert_values(const Call& call, std::optional<int64_t> index, int first_value, const char* event) {
  KeyWriter key = write_key(call, 1);
  if (!require_document(call, key.entry())) return;
  Query query(call, root_of(key.view()), call.arg(2));
  if (!query.select_to_update(kToArrays)) return;
  std::vector<Owned> values;
  size_t depth = 0;
  int64_t bytes = 0, growth = 0;
  for (int arg = first_value; arg < call.argc(); arg++) {
    Parsed parsed;
    if (!value_arg(call, arg, &parsed)) return;
    depth = std::max(depth, parsed.depth);
    bytes += static_cast<int64_t>(text_size(parsed.value.value())) + 1;
    values.push_back(std::move(parsed.value));
  }
  const auto position = [&](Value array) {
    if (!index) return length_of(array);
    return *index < 0 && array.count() == 0 ? 0 : position_in(array, *index);
  };
  for (const Match& match : query.matches()) {
    if (!match.value.is_array()) continue;
    if (position(match.value) < 0 || position(match.value) > length_of(match.value))
      return call.reply().error(kOutOfBounds);
    if (!check_depth(call, query.selection().depth(match) + 1 + depth)) return;
    growth += match.value.count() == 0 ? bytes - 1 : bytes;
  }
  int64_t left = query.count(kToArrays);
  if (left > 1) query.budget().spend(static_cast<size_t>(left) * values.size());
  if (!check_growth(call, query.root(), growth) || !query.check_budget()) return;
  query.reply(kToArrays, [&](size_t i) {
    call.reply().integer(length_of(query.matches()[i].value) + std::ssize(values));
  });
  const size_t edits = query.edit(key.edit(), kToArrays, [&](Editor& editor, Location location, size_t) {
    auto at = static_cast<size_t>(position(editor.at(location)));
    left--;
    for (Owned& value : values)
      editor.insert(location, at++, left == 0 ? Owned(value.release()) : Owned(value.value()));
  });
  declare(key, event, edits);
}

// JSON.ARRAPPEND key path value [value ...]
void arrappend_command(Call& call) { insert_values(call, std::nullopt, 3, "json.arrappend"); }

// JSON.ARRINSERT key path index value [value ...]
void arrinsert_command(Call& call) {
  if (int64_t index = 0; integer_arg(call, 3, &index)) insert_values(call, index, 4, "json.arrinsert");
}

// JSON.ARRPOP key [path [index]]
void arrpop_command(Call& call) {
  static constexpr TargetType kToFilledArrays = {[](Value v) { return v.is_array() && v.count() > 0; },
                                                 nullptr};
  int64_t index = -1;
  if (!check_max_args(call, 4) || !integer_arg(call, 3, &index)) return;
  KeyWriter key = write_key(call, 1);
  if (!require_document(call, key.entry())) return;
  Query query(call, root_of(key.view()), path_arg(call, 2));
  if (!query.select_to_update(kToArrays)) return;
  if (query.path().is_legacy() && query.count(kToFilledArrays) == 0) return call.reply().null();
  const auto position = [index](Value array) {
    return static_cast<size_t>(std::clamp<int64_t>(position_in(array, index), 0, length_of(array) - 1));
  };
  size_t bytes = 0;
  for (const Match& match : query.matches()) {
    if (kToFilledArrays.to(match.value)) bytes += rough_size(match.value.child(position(match.value)));
  }
  if (bytes > max_reply_bytes(query.root()) && !is_replayed(call)) return call.reply().error(kReplyTooLarge);
  query.reply(kToFilledArrays, [&](size_t i) {
    const Value array = query.matches()[i].value;
    Writer out;
    out.value(array.child(position(array)));
    call.reply().bulk(out.text());
  });
  const size_t edits =
      query.edit(key.edit(), kToFilledArrays, [&](Editor& editor, Location location, size_t) {
        editor.erase_range(location, position(editor.at(location)), 1);
      });
  declare(key, "json.arrpop", edits);
}

struct KeptRange {
  size_t first, count;
  bool operator==(const KeptRange&) const = default;
};

// With a negative stop both indexes count from the end, as in Redis; valkey-json would empty the array.
// Otherwise a negative start is 0, as in valkey-json.
KeptRange kept_range(Value array, int64_t start, int64_t stop) {
  const int64_t first = std::max<int64_t>(stop < 0 ? position_in(array, start) : start, 0);
  const int64_t last = std::min(position_in(array, stop), length_of(array) - 1);
  return first > last ? KeptRange{0, 0}
                      : KeptRange{static_cast<size_t>(first), static_cast<size_t>(last - first + 1)};
}

// Propagates the trim with non-negative indexes, which Redis and valkey-json interpret alike. If the matched
// arrays need different indexes, the command is propagated unchanged.
void propagate_trim(const Call& call, const Query& query, int64_t start, int64_t stop) {
  std::optional<KeptRange> common;
  for (const Match& match : query.matches()) {
    if (!match.value.is_array()) continue;
    const KeptRange kept = kept_range(match.value, start, stop);
    if (common.value_or(kept) != kept) return;
    common = kept;
  }
  if (!common) return;
  const size_t first = common->count == 0 ? 1 : common->first;
  call.propagation().rewrite({call.arg(0), call.arg(1), call.arg(2), std::to_string(first),
                              std::to_string(first + common->count - 1)});
}

// JSON.ARRTRIM key path start stop
void arrtrim_command(Call& call) {
  int64_t start = 0, stop = 0;
  if (!integer_arg(call, 3, &start) || !integer_arg(call, 4, &stop)) return;
  KeyWriter key = write_key(call, 1);
  if (!require_document(call, key.entry())) return;
  Query query(call, root_of(key.view()), call.arg(2));
  if (!query.select_to_update(kToArrays)) return;
  query.reply(kToArrays, [&](size_t i) {
    call.reply().integer(static_cast<int64_t>(kept_range(query.matches()[i].value, start, stop).count));
  });
  const auto shrinks = [&](size_t i) {
    const Value v = query.matches()[i].value;
    return v.is_array() && kept_range(v, start, stop).count < v.count();
  };
  if (stop < 0 && call.propagating() && std::ranges::any_of(query.selection().edit_order(), shrinks))
    propagate_trim(call, query, start, stop);
  const size_t edits = query.edit(key.edit(), shrinks, [&](Editor& editor, Location location, size_t) {
    const size_t count = editor.at(location).count();
    const KeptRange kept = kept_range(editor.at(location), start, stop);
    if (kept.count == 0) return editor.replace(location, parse_text("[]", 1).value);
    editor.erase_range(location, kept.first + kept.count, count - kept.first - kept.count);
    editor.erase_range(location, 0, kept.first);
  });
  declare(key, "json.arrtrim", edits);
}

int64_t find_element(Value array, Value wanted, int64_t start, int64_t stop, Budget& budget) {
  const auto end = static_cast<Step>(stop == 0 || stop == -1 ? length_of(array) : std::max<int64_t>(stop, 0));
  for (Children c(array, static_cast<size_t>(std::max<int64_t>(start, 0))); c.next() && c.step < end;) {
    if (!budget.spend(comparison_cost(c.value, wanted))) break;
    if (equal(c.value, wanted)) return static_cast<int64_t>(c.step);
  }
  return -1;
}

// JSON.ARRINDEX key path value [start [stop]]
void arrindex_command(Call& call) {
  int64_t start = 0, stop = 0;
  if (!check_max_args(call, 6) || !integer_arg(call, 4, &start) || !integer_arg(call, 5, &stop)) return;
  const Entry* entry = call.ks().lookup_read(call.db(), call.key(1));
  if (!require_document(call, entry)) return;
  Query query(call, root_of(entry->collection()), call.arg(2));
  Parsed wanted;
  if (!query.select_to_read(kToArrays) || !value_arg(call, 3, &wanted)) return;
  std::vector<int64_t> found;
  found.reserve(query.matches().size());
  for (const Match& match : query.matches())
    found.push_back(match.value.is_array()
                        ? find_element(match.value, wanted.value.value(), start, stop, query.budget())
                        : -1);
  if (query.check_budget()) query.reply(kToArrays, [&](size_t i) { call.reply().integer(found[i]); });
}

}  // namespace

void register_array_commands(HandlerMap& map) {
  map["json.arrappend"] = arrappend_command;
  map["json.arrinsert"] = arrinsert_command;
  map["json.arrpop"] = arrpop_command;
  map["json.arrtrim"] = arrtrim_command;
  map["json.arrindex"] = arrindex_command;
}

}  // namespace kvasir::json
