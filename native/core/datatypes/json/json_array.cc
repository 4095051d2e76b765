// JSON commands for arrays.
#include "base/math/numbers.h"
#include "datatypes/json/descriptor.h"
#include "datatypes/json/json_format.h"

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
  Addition added;
  for (int arg = first_value; arg < call.argc(); arg++) {
    Parsed parsed;
    if (!value_arg(call, arg, &parsed)) return;
    depth = std::max(depth, parsed.depth);
    bytes += static_cast<int64_t>(text_size(parsed.value.value())) + 1;
    if (query.matches().size() > 1) added += Addition::element(parsed.value.value());
    values.push_back(std::move(parsed.value));
  }
  const auto position = [&](Value array) {
    if (!index) return length_of(array);
    return *index < 0 && array.count() == 0 && !query.in_redis() ? 0 : position_in(array, *index);
  };
  for (const Match& match : query.matches()) {
    if (!match.value.is_array()) continue;
    if (position(match.value) < 0 || position(match.value) > length_of(match.value))
      return call.reply().error(query.in_redis() ? "ERR index out of bounds" : kOutOfBounds);
    query.portability().differs_in_other_dialect |= index && *index < 0 && match.value.count() == 0;
    if (!check_depth(call, query.selection().depth(match) + 1 + depth)) return;
    growth += match.value.count() == 0 ? bytes - 1 : bytes;
  }
  int64_t left = query.count(kToArrays);
  if (left > 1) query.budget().spend(static_cast<size_t>(left) * values.size());
  if (!check_growth(call, query.root(), growth) || !query.check_budget()) return;
  if (!query.check_memory([&](size_t i) { return query.matches()[i].value.is_array() ? added : Addition(); }))
    return;
  const auto reply_length = [&](size_t i) {
    call.reply().integer(length_of(query.matches()[i].value) +
                         static_cast<int64_t>(query.occurrence(i) * values.size()));
  };
  query.reply(kToArrays, reply_length, query.in_redis());
  const size_t edits = query.edit(key, kToArrays, [&](Editor& editor, Location location, size_t) {
    auto at = static_cast<size_t>(position(editor.at(location)));
    left--;
    for (Owned& value : values)
      editor.insert(location, at++, left == 0 ? Owned(value.release()) : Owned(value.value()));
  });
  query.declare(key, event, edits);
}

// JSON.ARRAPPEND key path value [value ...]
void arrappend_command(Call& call) { insert_values(call, std::nullopt, 3, "json.arrappend"); }

// JSON.ARRINSERT key path index value [value ...]
void arrinsert_command(Call& call) {
  if (int64_t index = 0; integer_arg(call, 3, &index)) insert_values(call, index, 4, "json.arrinsert");
}

struct PopOptions {
  ReplyFormat format = ReplyFormat::kText;
  int path_at = 2;
  int64_t index = -1;
  bool valkey_knows = true;

  // Precondition: the array is not empty.
  [[nodiscard]] size_t position(Value array) const {
    return static_cast<size_t>(std::clamp<int64_t>(position_in(array, index), 0, length_of(array) - 1));
  }
};

bool parse_pop_options(const Call& call, PopOptions* options) {
  if (!follows_redis(call)) return check_max_args(call, 4) && integer_arg(call, 3, &options->index);
  if (call.argc() > 3 && equals_nocase(call.arg(2), "format")) {
    if (!parse_reply_format(call, call.arg(3), "STRINGS", &options->format)) return false;
    if (call.reply().resp == 2 && !is_replayed(call)) return fail_format_in_resp2(call);
    options->path_at = 4;
  }
  if (options->format != ReplyFormat::kText &&
      Path::is_legacy(path_arg(call, options->path_at), Syntax::kRedis))
    return fail(call, "ERR Legacy paths are supported only with FORMAT STRINGS");
  // Redis takes an index that is no integer for the default.
  const int index_at = options->path_at + 1;
  const bool has_index = index_at < call.argc() && parse_i64(call.arg(index_at), &options->index);
  options->valkey_knows = call.argc() <= (has_index ? 4 : 3);
  return true;
}

// Redis pops the matches in turn, so one that repeats or contains another sees its effect.
size_t pop_in_turn(const Call& call, KeyWriter& key, const Query& query, const PopOptions& options) {
  std::vector<bool> is_array;
  for (const Match& match : query.matches()) is_array.push_back(match.value.is_array());
  std::vector<std::optional<Owned>> popped(is_array.size());
  size_t edits = 0;
  query.edit(key, kToArrays, [&](Editor& editor, Location location, size_t i) {
    const Value array = editor.at(location);
    if (array.count() == 0) return;
    popped[i].emplace(array.child(options.position(array)));
    editor.erase_range(location, options.position(array), 1);
    edits++;
  });
  const auto reply_popped = [&](size_t i) {
    const std::optional<Owned>& element = popped[i];
    element ? reply_formatted(call, element->value(), options.format) : call.reply().null();
  };
  query.reply_where([&](size_t i) { return is_array[i]; }, reply_popped, true);
  return edits;
}

// JSON.ARRPOP key [FORMAT name] [path [index]]
void arrpop_command(Call& call) {
  static constexpr TargetType kToFilledArrays = {[](Value v) { return v.is_array() && v.count() > 0; },
                                                 nullptr};
  PopOptions options;
  if (!parse_pop_options(call, &options)) return;
  KeyWriter key = write_key(call, 1);
  if (!require_document(call, key.entry())) return;
  Query query(call, root_of(key.view()), path_arg(call, options.path_at));
  if (!query.select_to_update(kToArrays)) return;
  query.portability().extends_valkey |= !options.valkey_knows;
  if (query.in_redis() && query.matches().size() > 1)
    return query.declare(key, "json.arrpop", pop_in_turn(call, key, query, options));
  if (query.path().is_legacy() && query.count(kToFilledArrays) == 0) return call.reply().null();
  const auto element = [&](Value array) { return array.child(options.position(array)); };
  size_t bytes = 0;
  for (const Match& match : query.matches()) {
    if (kToFilledArrays.to(match.value)) bytes += rough_size(element(match.value));
  }
  if (bytes > max_reply_bytes(query.root()) && !is_replayed(call)) return call.reply().error(kReplyTooLarge);
  query.reply(kToFilledArrays,
              [&](size_t i) { reply_formatted(call, element(query.matches()[i].value), options.format); });
  const size_t edits = query.edit(key, kToFilledArrays, [&](Editor& editor, Location location, size_t) {
    editor.erase_range(location, options.position(editor.at(location)), 1);
  });
  query.declare(key, "json.arrpop", edits);
}

struct KeptRange {
  size_t first, count;
  bool operator==(const KeptRange&) const = default;
};

struct Trim {
  int64_t start = 0, stop = 0;
  bool redis = false;

  // In Redis both indexes count from the end, and a stop before the first element keeps that element. In
  // Valkey's dialect, a negative start is 0 unless the stop is negative too, for which valkey-json would
  // empty the array.
  [[nodiscard]] KeptRange kept(int64_t length) const {
    const int64_t first = std::max<int64_t>(start < 0 && (redis || stop < 0) ? start + length : start, 0);
    const int64_t from_start = stop < 0 ? stop + length : stop;
    const int64_t last = std::min(redis ? std::max<int64_t>(from_start, 0) : from_start, length - 1);
    return first > last ? KeptRange{0, 0}
                        : KeptRange{static_cast<size_t>(first), static_cast<size_t>(last - first + 1)};
  }
};

// The range that the trim keeps of every matched array, if there is one.
std::optional<KeptRange> common_range(const Query& query, const Trim& trim) {
  std::optional<KeptRange> common;
  for (size_t i = 0; i < query.matches().size(); i++) {
    const Value v = query.matches()[i].value;
    if (!v.is_array()) continue;
    const KeptRange kept = trim.kept(length_of(v));
    if (common.value_or(kept) != kept || query.occurrence(i) > 1) return std::nullopt;
    common = kept;
  }
  return common;
}

// JSON.ARRTRIM key path start stop
void arrtrim_command(Call& call) {
  Trim trim{.redis = follows_redis(call)};
  if (!integer_arg(call, 3, &trim.start) || !integer_arg(call, 4, &trim.stop)) return;
  KeyWriter key = write_key(call, 1);
  if (!require_document(call, key.entry())) return;
  Query query(call, root_of(key.view()), call.arg(2));
  if (!query.select_to_update(kToArrays)) return;
  std::vector<int64_t> lengths(query.matches().size());
  std::vector<bool> shrinks(lengths.size());
  for (size_t i = 0; i < lengths.size(); i++) {
    const Value v = query.matches()[i].value;
    if (!v.is_array()) continue;
    const std::optional<size_t> previous = query.previous_occurrence(i);
    const int64_t before = previous ? lengths[*previous] : length_of(v);
    lengths[i] = static_cast<int64_t>(trim.kept(before).count);
    shrinks[i] = lengths[i] < before;
  }
  query.reply(kToArrays, [&](size_t i) { call.reply().integer(lengths[i]); }, trim.redis);
  // The trim is propagated with non-negative indexes, which Redis and valkey-json interpret alike, unless the
  // matched arrays need different ones.
  const bool negative = call.propagating() && (trim.start < 0 || trim.stop < 0);
  const std::optional<KeptRange> common = negative ? common_range(query, trim) : std::nullopt;
  const size_t edits = query.edit(
      key, [&](size_t i) { return shrinks[i]; },
      [&](Editor& editor, Location location, size_t) {
        const size_t count = editor.at(location).count();
        const KeptRange kept = trim.kept(static_cast<int64_t>(count));
        if (kept.count == 0) return editor.replace(location, parse_text("[]", 1).value);
        editor.erase_range(location, kept.first + kept.count, count - kept.first - kept.count);
        editor.erase_range(location, 0, kept.first);
      });
  if (!common) {
    query.portability().differs_in_other_dialect |= negative;
    query.portability().extends_valkey |= trim.stop < 0;
    return query.declare(key, "json.arrtrim", edits);
  }
  const size_t first = common->count == 0 ? 1 : common->first;
  const std::string start = std::to_string(first), stop = std::to_string(first + common->count - 1);
  const Slice argv[] = {call.arg(0), call.arg(1), call.arg(2), start, stop};
  query.declare(key, "json.arrtrim", edits, argv);
}

// In Redis, negative positions count from the end, and 1 differs from 1.0.
int64_t find_element(Query& query, Value array, Value wanted, int64_t start, int64_t stop) {
  if (query.in_redis()) {
    start = std::min(position_in(array, start), length_of(array) - 1);
    stop = stop == 0 ? length_of(array) : position_in(array, stop);
  } else if (stop == 0 || stop == -1) {
    stop = length_of(array);
  }
  const auto end = static_cast<Step>(std::max<int64_t>(stop, 0));
  for (Children c(array, static_cast<size_t>(std::max<int64_t>(start, 0))); c.next() && c.step < end;) {
    if (!query.budget().spend(comparison_cost(c.value, wanted))) break;
    if (query.in_redis() ? identical(c.value, wanted) : equal(c.value, wanted))
      return static_cast<int64_t>(c.step);
  }
  return -1;
}

// JSON.ARRINDEX key path value [start [stop]]
void arrindex_command(Call& call) {
  int64_t start = 0, stop = 0;
  if (call.argc() > 6) return static_cast<void>(wrong_arity(call));
  if (!integer_arg(call, 4, &start) || !integer_arg(call, 5, &stop)) return;
  const Entry* entry = call.ks().lookup_read(call.db(), call.key(1));
  if (entry == nullptr && follows_redis(call)) return call.reply().error(kRedisNoSuchPath);
  if (!require_document(call, entry)) return;
  Query query(call, root_of(entry->collection()), call.arg(2));
  Parsed wanted;
  if (!query.select_to_read(query.in_redis() ? kToAnyValue : kToArrays) || !value_arg(call, 3, &wanted))
    return;
  if (query.in_redis() && query.path().is_legacy() && !query.matches()[0].value.is_array())
    return call.reply().error("WRONGTYPE wrong type of path value - expected array");
  std::vector<int64_t> found;
  found.reserve(query.matches().size());
  for (const Match& match : query.matches())
    found.push_back(
        match.value.is_array() ? find_element(query, match.value, wanted.value.value(), start, stop) : -1);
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
