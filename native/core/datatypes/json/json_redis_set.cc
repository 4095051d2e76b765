// JSON.SET and JSON.MSET in Redis's dialect. They reply with null if a value was not stored everywhere.
#include <map>

#include "datatypes/json/json_place.h"

namespace kvasir::json {

namespace {

struct SetOptions {
  Existence only = Existence::kAny;
  std::optional<FloatWidth> array_width;
  bool valkey_knows = true;
};

bool parse_array_width(const Call& call, Slice name, std::optional<FloatWidth>* out) {
  static constexpr std::pair<const char*, FloatWidth> kWidths[] = {{"fp64", FloatWidth::kDouble},
                                                                   {"fp32", FloatWidth::kSingle},
                                                                   {"fp16", FloatWidth::kHalf},
                                                                   {"bf16", FloatWidth::kBfloat}};
  for (const auto& [known, width] : kWidths) {
    if (!equals_nocase(name, known)) continue;
    *out = width;
    return true;
  }
  return fail(call, "ERR invalid FPHA type");
}

bool parse_set_options(const Call& call, SetOptions* options) {
  for (int at = 4; at < call.argc(); at++) {
    const Slice word = call.arg(at);
    const bool nx = equals_nocase(word, "nx"), width = equals_nocase(word, "fpha");
    if ((nx || equals_nocase(word, "xx")) && options->only == Existence::kAny) {
      options->only = nx ? Existence::kMissing : Existence::kExisting;
      continue;
    }
    if (!width && !equals_nocase(word, "format")) return fail(call, "ERR syntax error");
    if (++at == call.argc()) return wrong_arity(call);
    options->valkey_knows = false;
    if (width) {
      if (!parse_array_width(call, call.arg(at), &options->array_width)) return false;
    } else if (call.arg(at) != Slice("JSON") && call.arg(at) != Slice("STRING")) {
      return fail(call, "ERR wrong format: only JSON and STRING are supported");
    }
  }
  return true;
}

// Finds in `root` the value that has the names and indexes of `location` in `original`.
bool find_same_place(Value original, Value root, std::vector<Step>* location) {
  for (Step& step : *location) {
    const Child from = original.entry(step);
    if (!root.is_container() || root.is_object() != original.is_object()) return false;
    if (root.is_array() && step >= root.count()) return false;
    const Child to = root.is_object() ? root.find(from.name.text()) : root.entry(step);
    if (!to.value) return false;
    step = to.step;
    original = from.value;
    root = to.value;
  }
  return true;
}

// Redis finds the places for all paths first. It then skips a place that an earlier value of the command has
// removed, and a new member that one has added.
class RedisMultiSet {
 public:
  explicit RedisMultiSet(const Call& call) : call_(call), writes_(static_cast<size_t>(call.argc() / 3)) {}

  void run() {
    for (int arg = 1; arg < call_.argc(); arg += 3) {
      if (!check(arg)) return;
    }
    for (int arg = 1; arg < call_.argc(); arg += 3) apply(arg);
    if (complete_) return call_.reply().ok();
    if (changed_) note_needs(call_, kFeatureRedis);
    call_.reply().null();
  }

 private:
  struct Write {
    Parsed parsed;
    bool has_place = true;
    bool adds_member = false;
    bool uses_original = false;
  };
  struct Document {
    Growth growth;
    bool written = false;  // by an earlier path
    // A copy from before the command, if the matches of a later path depend on it.
    std::optional<Owned> original;
  };

  Write& write_at(int arg) { return writes_[static_cast<size_t>(arg / 3)]; }

  bool check(int arg) {
    const KeyWriter key = write_key(call_, arg);
    if (!check_document(call_, key.entry())) return false;
    Write& write = write_at(arg);
    const auto [position, is_first] = documents_.try_emplace(call_.arg(arg).view());
    Document& document = position->second;
    document.growth.memory_bytes = &planned_memory_;
    const bool repeated = std::exchange(document.written, true);
    if (is_root(call_, call_.arg(arg + 1))) {
      if (!value_arg(call_, arg + 2, &write.parsed)) return false;
      document.growth.text_bytes = static_cast<int64_t>(text_size(write.parsed.value.value()));
      return check_growth(call_, {}, document.growth.text_bytes);
    }
    if (!key.exists()) return fail_below_missing_root(call_);
    Query query(call_, root_of(key.view()), call_.arg(arg + 1), arg);
    const bool shares_budget = !query.path().is_definite() && !is_replayed(call_);
    if (is_first) add_to_budget(call_, query.root(), &budget_);
    if (shares_budget) query.budget() = budget_;
    if (!select_redis_places(call_, query, Existence::kAny) || !value_arg(call_, arg + 2, &write.parsed))
      return false;
    if (shares_budget) budget_ = query.budget();
    narrow_places(query, write);
    write.has_place = !query.matches().empty();
    write.adds_member = write.has_place && query.matches()[0].is_parent;
    write.uses_original = repeated && write.has_place && !names_one_place(query.path());
    return check_placement(call_, query, write.parsed,
                           repeated ? Placing::kOverEarlierEdits : Placing::kReplacement, &document.growth) &&
           (!write.uses_original || copy_original(query.root(), document));
  }

  void narrow_places(Query& query, const Write& write) {
    query.keep_outermost();
    if (query.drop_too_deep(write.parsed.depth)) complete_ = false;
  }

  // Whether the path leads to the same place in every document.
  static bool names_one_place(const Path& path) {
    return std::ranges::all_of(path.segments(),
                               [](const Segment& s) { return s.is_definite() && s.index >= 0; });
  }

  bool copy_original(Value root, Document& document) {
    if (document.original) return true;
    if (!check_memory_room(call_, planned_memory_ + memory_size(root))) return false;
    document.original.emplace(root);
    return true;
  }

  void apply(int arg) {
    Write& write = write_at(arg);
    KeyWriter key = write_key(call_, arg);
    if (is_root(call_, call_.arg(arg + 1))) {
      changed_ = true;
      return set_document(call_, key, std::move(write.parsed.value), "json.mset");
    }
    const std::optional<Owned>& original = documents_[call_.arg(arg).view()].original;
    Query query(call_, write.uses_original && original ? original->value() : root_of(key.view()),
                call_.arg(arg + 1), arg);
    query.budget() = Budget::unlimited();
    query.select(Selection::Purpose::kSet);
    narrow_places(query, write);
    size_t edits = 0;
    if (write.uses_original) {
      query.portability().differs_in_other_dialect = true;
      edits = place_in_changed_document(key, query, write.parsed.value.value());
    } else if (write.has_place && !query.matches().empty() &&
               query.matches()[0].is_parent == write.adds_member) {
      edits = place_value(key, query, std::move(write.parsed.value));
    }
    complete_ = complete_ && edits > 0 && edits == query.matches().size();
    changed_ = changed_ || edits > 0;
    query.declare(key, "json.mset", edits);
  }

  // The query has run on the original document.
  static size_t place_in_changed_document(KeyWriter& key, const Query& query, Value value) {
    size_t edits = 0;
    query.edit(key, kToAnyValue, [&](Editor& editor, std::vector<Step>& location, size_t i) {
      if (!find_same_place(query.root(), editor.at({}), &location)) return;
      if (query.matches()[i].is_parent) {
        const Value object = editor.at(location);
        if (!object.is_object() || object.find(query.path().segments().back().name).value) return;
        editor.add_member(location, last_name(query).value(), Owned(value));
      } else {
        editor.replace(location, Owned(value));
      }
      edits++;
    });
    return edits;
  }

  const Call& call_;
  std::vector<Write> writes_;
  std::map<std::string_view, Document> documents_;
  Budget budget_;
  size_t planned_memory_ = 0;
  bool complete_ = true, changed_ = false;
};

}  // namespace

// JSON.SET key path value [NX | XX] [FORMAT JSON | STRING] [FPHA width]
void redis_set_command(const Call& call) {
  SetOptions options;
  if (!parse_set_options(call, &options)) return;
  KeyWriter key = write_key(call, 1, is_root(call, call.arg(2)) ? Lookup::kOverwrite : Lookup::kWrite);
  Parsed parsed;
  if (!check_document(call, key.entry()) || !value_arg(call, 3, &parsed, options.array_width)) return;
  if (!key.exists() && options.only == Existence::kExisting) return call.reply().null();
  if (is_root(call, call.arg(2))) {
    if (key.exists() && options.only == Existence::kMissing) return call.reply().null();
    if (!check_new_document(call, parsed, call.arg(3))) return;
    set_document(call, key, std::move(parsed.value), "json.set", {.extends_valkey = !options.valkey_knows});
    return call.reply().ok();
  }
  if (!key.exists()) return static_cast<void>(fail_below_missing_root(call));
  Query query(call, root_of(key.view()), call.arg(2));
  if (!select_redis_places(call, query, options.only)) return;
  if (query.matches().empty() || (options.only == Existence::kMissing && !query.matches()[0].is_parent))
    return call.reply().null();
  query.keep_outermost();
  // A replayed write has stored its value somewhere. Older versions of Redis do that at any depth.
  const bool skips = !(is_replayed(call) && query.matches().size() == 1) && query.drop_too_deep(parsed.depth);
  Growth growth;
  if (!check_placement(call, query, parsed, Placing::kReplacement, &growth)) return;
  query.portability().extends_valkey |= !options.valkey_knows;
  query.declare(key, "json.set", place_value(key, query, std::move(parsed.value)));
  skips ? call.reply().null() : call.reply().ok();
}

void redis_mset_command(const Call& call) { RedisMultiSet(call).run(); }

}  // namespace kvasir::json
