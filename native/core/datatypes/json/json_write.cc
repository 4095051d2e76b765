// JSON commands that set, merge and delete values of any kind.
#include <map>

#include "datatypes/json/descriptor.h"
#include "datatypes/json/json_place.h"
#include "types/json/big.h"
#include "types/json/builder.h"

namespace kvasir::json {

namespace {

bool check_places(const Call& call, const Query& query) {
  return placement_error(query) == nullptr || fail(call, placement_error(query));
}

bool select_places(const Call& call, Query& query) {
  return query.select(Selection::Purpose::kSet) && check_places(call, query);
}

// JSON.SET key path value [NX | XX]
void json_set_command(Call& call) {
  if (follows_redis(call)) return redis_set_command(call);
  if (!check_max_args(call, 5)) return;
  const bool nx = call.argc() == 5 && equals_nocase(call.arg(4), "nx");
  const bool xx = call.argc() == 5 && equals_nocase(call.arg(4), "xx");
  if (call.argc() == 5 && !nx && !xx) return call.reply().error("SYNTAXERR Command syntax error");
  const bool sets_root = is_root(call, call.arg(2));
  KeyWriter key = write_key(call, 1, sets_root ? Lookup::kOverwrite : Lookup::kWrite);
  if (!check_document(call, key.entry())) return;
  Parsed parsed;
  if (sets_root) {
    // A replayed NX already succeeded on the originating server. The key can still exist here, because Kvasir
    // 0.2 applied Redis's writes in this dialect, and kept a document that Redis had deleted as empty.
    const bool overrides_nx = nx && key.exists() && is_replayed(call);
    if ((key.exists() ? nx : xx) && !overrides_nx) return call.reply().null();
    if (!value_arg(call, 3, &parsed) || !check_new_document(call, parsed, call.arg(3))) return;
    set_document(call, key, std::move(parsed.value), "json.set",
                 {.differs_in_other_dialect = call.arg(2).empty()}, call.argv.first(overrides_nx ? 4 : 0));
    return call.reply().ok();
  }
  if (!key.exists()) return static_cast<void>(fail_below_missing_root(call));
  Query query(call, root_of(key.view()), call.arg(2));
  // For XX with a path that can match several values, Redis sets the members that exist, while valkey-json
  // requires all of them to exist.
  const bool existing_only = xx && is_replayed(call) && !query.path().is_definite();
  if (!query.select(existing_only ? Selection::Purpose::kUpdate : Selection::Purpose::kSet) ||
      !check_places(call, query))
    return;
  if (std::ranges::any_of(query.matches(), [&](const Match& m) { return m.is_parent ? xx : nx; }))
    return call.reply().null();
  Growth growth;
  if (!value_arg(call, 3, &parsed) || !check_placement(call, query, parsed, Placing::kReplacement, &growth))
    return;
  query.declare(key, "json.set", place_value(key, query, std::move(parsed.value)));
  call.reply().ok();
}

// JSON.MSET key path value [key path value ...]
//
// Every path must be valid for its document as it was before the command. A path that an earlier value of the
// command invalidates is skipped, as in valkey-json. A replayed command also skips paths that were invalid
// from the start, as Redis did when it ran the command.
class MultiSet {
 public:
  explicit MultiSet(const Call& call) : call_(call), values_(static_cast<size_t>(call.argc() / 3)) {}

  void run() {
    for (int arg = 1; arg < call_.argc(); arg += 3) {
      if (!check(arg)) return;
    }
    for (auto& [name, plan] : plans_) {
      if (plan.needs_dry_run && !dry_run(plan)) return;
    }
    for (const int arg : accepted_) apply(arg);
    call_.reply().ok();
  }

 private:
  // The command's planned edits to one key.
  struct Plan {
    std::vector<int> args;
    Growth growth;
    // Set if a later path depends on earlier edits so much that `growth` is too rough for checking the
    // limits. dry_run() then checks them.
    bool needs_dry_run = false;
    size_t budgeted_size = 0;  // size of the document when it was last added to the budget
  };

  Parsed& value_of(int arg) { return values_[static_cast<size_t>(arg / 3)]; }

  bool check(int arg) {
    const KeyWriter key = write_key(call_, arg);
    if (!check_document(call_, key.entry())) return false;
    const Slice path = call_.arg(arg + 1);
    Parsed& parsed = value_of(arg);
    Plan& plan = plans_[call_.arg(arg).view()];
    const bool repeated = !plan.args.empty();
    plan.growth.memory_bytes = &planned_memory_;
    if (is_root(call_, path)) {
      accept(arg, plan);
      if (!value_arg(call_, arg + 2, &parsed)) return false;
      plan.growth.text_bytes = static_cast<int64_t>(text_size(parsed.value.value()));
      return check_growth(call_, {}, plan.growth.text_bytes);
    }
    if (!key.exists()) return fail(call_, "SYNTAXERR Command syntax error");
    Query query(call_, root_of(key.view()), path, arg);
    if (!select(query, plan)) return false;
    if (is_replayed(call_) && placement_error(query) != nullptr) return true;
    accept(arg, plan);
    // Redis finds all places before it sets the first, and fails if a path has none.
    differs_in_redis_ |= query.matches().empty();
    places_[arg] = {query.matches().size(), std::ranges::any_of(query.matches(), &Match::is_parent)};
    if (repeated && (!query.path().is_definite() || nears_size_limit(query.root(), plan, arg)))
      plan.needs_dry_run = true;
    return check_places(call_, query) && value_arg(call_, arg + 2, &parsed) &&
           (plan.needs_dry_run ||
            check_placement(call_, query, parsed,
                            repeated ? Placing::kOverEarlierEdits : Placing::kReplacement, &plan.growth));
  }

  // Whether setting this definite path may take the document over the size limit. The estimate can be too
  // high, because `growth` does not subtract the values that later paths replace.
  [[nodiscard]] bool nears_size_limit(Value root, const Plan& plan, int arg) const {
    const size_t most = text_size(root) + escaped_size(call_.arg(arg + 1)) + 4 + call_.arg(arg + 2).size;
    return static_cast<int64_t>(most) + plan.growth.text_bytes >
           static_cast<int64_t>(max_document_bytes(call_));
  }

  void accept(int arg, Plan& plan) {
    plan.args.push_back(arg);
    accepted_.push_back(arg);
  }

  // Evaluates the path. All paths that can match several values share one work budget. The work for a
  // definite path is bounded by its length.
  bool select(Query& query, Plan& plan) {
    if (query.path().is_definite() || is_replayed(call_)) return query.select(Selection::Purpose::kSet);
    if (rough_size(query.root()) > 2 * plan.budgeted_size) {
      plan.budgeted_size = rough_size(query.root());
      add_to_budget(call_, query.root(), &budget_);
    }
    query.budget() = budget_;
    const bool selected = query.select(Selection::Purpose::kSet);
    budget_ = query.budget();
    return selected;
  }

  // Checks the limits by making the key's edits on a copy.
  bool dry_run(Plan& plan) {
    plan.budgeted_size = 0;
    const Value root = root_of(write_key(call_, plan.args[0]).view());
    const size_t used = mem_used();
    if (!check_memory_room(call_, planned_memory_ + memory_size(root))) return false;
    Owned copy(root);
    for (const int arg : plan.args) {
      const Parsed& parsed = value_of(arg);
      Query query(call_, copy.value(), call_.arg(arg + 1), arg);
      size_t memory_bytes = planned_memory_;
      Growth growth = {0, &memory_bytes};
      if (!select(query, plan) || !check_placement(call_, query, parsed, Placing::kReplacement, &growth))
        return false;
      Collection document = make_document(std::exchange(copy, Owned()));
      place_value(document, query, Owned(parsed.value.value()));
      copy = Owned(Cell::adopt(document.data));
    }
    planned_memory_ += mem_used() - std::min(mem_used(), used + memory_size(root));
    return true;
  }

  void apply(int arg) {
    KeyWriter key = write_key(call_, arg);
    const Slice path = call_.arg(arg + 1);
    if (is_root(call_, path)) {
      return set_document(call_, key, std::move(value_of(arg).value), "json.mset",
                          {.differs_in_other_dialect = differs_in_redis_ || path.empty()});
    }
    Query query(call_, root_of(key.view()), path, arg);
    query.budget() = Budget::unlimited();
    query.select(Selection::Purpose::kSet);
    const std::pair places(query.matches().size(), std::ranges::any_of(query.matches(), &Match::is_parent));
    const bool depends_on_earlier =
        !query.path().is_definite() && plans_[call_.arg(arg).view()].args[0] != arg;
    differs_in_redis_ |=
        query.portability().differs_in_other_dialect || places != places_[arg] || depends_on_earlier;
    query.portability().differs_in_other_dialect = differs_in_redis_;
    query.declare(key, "json.mset", place_value(key, query, std::move(value_of(arg).value)));
  }

  const Call& call_;
  std::vector<Parsed> values_;
  std::vector<int> accepted_;  // the key arguments to apply
  std::map<std::string_view, Plan> plans_;
  Budget budget_;
  size_t planned_memory_ = 0;
  // By key argument: the number of matches before the command, and whether one is a new member.
  std::map<int, std::pair<size_t, bool>> places_;
  bool differs_in_redis_ = false;
};

void json_mset_command(Call& call) {
  if (call.argc() % 3 != 1) return static_cast<void>(wrong_arity(call));
  follows_redis(call) ? redis_mset_command(call) : MultiSet(call).run();
}

// The result of patching a non-object: the patch itself, without its null members.
void build_patched(Builder& out, Value patch) {
  if (!patch.is_object()) return out.copy(patch);
  Builder::Open object = out.open(true);
  for (Children c(patch); c.next();) {
    if (c.value.kind() == Kind::kNull) continue;
    out.copy(c.name);
    build_patched(out, c.value);
    object.count++;
  }
  out.close(object);
}

[[gnu::noinline]] Owned patched(Value patch) {
  Builder out;
  build_patched(out, patch);
  return out.finish();
}

// RFC 7386.
void merge_at(Editor& editor, std::vector<Step>& location, Value patch) {
  if (patch.kind() == Kind::kNull && !location.empty()) return editor.erase(location);
  if (!patch.is_object() || !editor.at(location).is_object()) return editor.replace(location, patched(patch));
  for (Children c(patch); c.next();) {
    if (const Child member = editor.at(location).find(c.name.text()); member.value) {
      location.push_back(member.step);
      merge_at(editor, location, c.value);
      location.pop_back();
    } else if (c.value.kind() != Kind::kNull) {
      editor.add_member(location, c.name, patched(c.value));
    }
  }
}

// An upper bound on the bytes that merge_at() adds to the document's text.
int64_t merge_growth(Value target, Value patch) {
  if (!patch.is_object() || !target.is_object())
    return static_cast<int64_t>(text_size(patch) - text_size(target));
  int64_t growth = 0;
  for (Children c(patch); c.next();) {
    const Value old = target.find(c.name.text()).value;
    if (c.value.kind() != Kind::kNull) {
      growth += old ? merge_growth(old, c.value) : static_cast<int64_t>(child_text_size(c.name, c.value));
    } else if (old) {
      growth -= static_cast<int64_t>(child_text_size(c.name, old)) - (target.count() > patch.count() ? 0 : 1);
    }
  }
  return growth;
}

// Whether the dialects store different values if the patch creates its match.
bool has_null_members(Value patch) {
  if (!patch.is_object()) return false;
  for (Children c(patch); c.next();) {
    if (c.value.kind() == Kind::kNull || has_null_members(c.value)) return true;
  }
  return false;
}

// Checks the limits for merging the patch into every match.
bool check_merge(const Call& call, Query& query, const Parsed& parsed) {
  const Value patch = parsed.value.value();
  if (query.matches().size() > 1) query.budget().spend(query.matches().size() * (rough_size(patch) / 8));
  if (!query.check_budget()) return false;
  // check_placement() adds the whole patch size for each match, so subtract the excess here.
  Growth growth;
  if (query.are_disjoint()) {
    const auto size = static_cast<int64_t>(text_size(patch));
    for (const Match& match : query.matches())
      growth.text_bytes += match.is_parent ? 0 : merge_growth(match.value, patch) - size;
  }
  return check_placement(call, query, parsed, Placing::kPatch, &growth);
}

// JSON.MERGE key path patch. Redis stores a patch that creates its match as it is, and one that is null too.
void merge_command(Call& call) {
  KeyWriter key = write_key(call, 1);
  Parsed parsed;
  if (!check_document(call, key.entry()) || !value_arg(call, 3, &parsed)) return;
  const Value patch = parsed.value.value();
  const bool redis = follows_redis(call), is_null = patch.kind() == Kind::kNull;
  const auto created = [&] { return redis ? Owned(patch) : patched(patch); };
  if (!key.exists()) {
    if (!is_root(call, call.arg(2))) return static_cast<void>(fail_below_missing_root(call));
    if (!check_new_document(call, parsed, call.arg(3))) return;
    const bool differs = has_null_members(patch);
    set_document(call, key, differs ? created() : std::move(parsed.value), "json.merge", {differs});
    return call.reply().ok();
  }
  Query query(call, root_of(key.view()), call.arg(2));
  if (!(redis ? select_redis_places(call, query, Existence::kAny) : select_places(call, query))) return;
  if (redis && !(is_replayed(call) && query.matches().size() == 1)) query.drop_too_deep(parsed.depth);
  if (redis && query.matches().empty()) return call.reply().null();
  if (!check_merge(call, query, parsed)) return;
  query.portability().differs_in_other_dialect |=
      is_null ? !query.path().is_root()
              : std::ranges::any_of(query.matches(), &Match::is_parent) && has_null_members(patch);
  const auto changes = [&](size_t i) { return redis || !is_null || !query.matches()[i].is_parent; };
  const size_t edits = query.edit(key, changes, [&](Editor& editor, std::vector<Step>& location, size_t i) {
    if (query.matches()[i].is_parent) return editor.add_member(location, last_name(query).value(), created());
    redis&& is_null ? editor.replace(location, Owned()) : merge_at(editor, location, patch);
  });
  query.declare(key, "json.merge", edits);
  call.reply().ok();
}

// Returns the number of deleted values. Redis counts only the outermost, and deletes a key whose root is left
// empty.
size_t delete_matches(const Call& call, KeyWriter& key, Query& query) {
  if (query.in_redis()) query.keep_outermost();
  const auto below_root = [&](size_t i) { return query.selection().depth(query.matches()[i]) > 0; };
  const size_t deleted =
      query.edit(key, below_root, [](Editor& editor, Location location, size_t) { editor.erase(location); });
  const bool emptied = deleted > 0 && root_of(key.view()).count() == 0;
  query.portability().differs_in_other_dialect |= emptied;
  if (emptied && query.in_redis()) key.remove(call.core.settings.lazyfree_lazy_user_del);
  query.declare(key, "json.del", deleted);
  return deleted;
}

// JSON.DEL key [path]
void del_command(Call& call) {
  if (!check_max_args(call, 3)) return;
  KeyWriter key = write_key(call, 1);
  if (!check_document(call, key.entry())) return;
  if (!key.exists()) return call.reply().integer(0);
  const bool has_surplus = call.argc() > 3;
  if (is_root(call, path_arg(call, 2))) {
    key.remove(call.core.settings.lazyfree_lazy_user_del);
    declare(call, key, "json.del", 1,
            {.differs_in_other_dialect = path_arg(call, 2).empty(), .extends_valkey = has_surplus});
    return call.reply().integer(1);
  }
  Query query(call, root_of(key.view()), call.arg(2));
  query.portability().extends_valkey |= has_surplus;
  if (!query.select(Selection::Purpose::kUpdate)) return;
  if (!query.has_legacy_wildcard_on_scalar() && !query.check_mismatch()) return;
  call.reply().integer(static_cast<int64_t>(delete_matches(call, key, query)));
}

// The text of the empty value of the same kind; nullptr if the value is empty already.
const char* cleared_text(Value v) {
  switch (v.kind()) {
    case Kind::kNull:
      return nullptr;
    case Kind::kBoolean:
      return v.boolean() ? "false" : nullptr;
    case Kind::kInteger:
    case Kind::kNumber:
      return v.real() == 0 ? nullptr : v.kind() == Kind::kInteger ? "0" : "0.0";
    case Kind::kString:
      return v.text().empty() ? nullptr : "\"\"";
    case Kind::kArray:
    case Kind::kObject:
      break;
  }
  return v.count() == 0 ? nullptr : v.is_object() ? "{}" : "[]";
}

// JSON.CLEAR key [path]
void clear_command(Call& call) {
  if (call.argc() > 3) return static_cast<void>(wrong_arity(call));
  KeyWriter key = write_key(call, 1);
  if (!require_document(call, key.entry())) return;
  Query query(call, root_of(key.view()), path_arg(call, 2));
  if (!query.select(Selection::Purpose::kUpdate) || !query.check_mismatch()) return;
  std::vector<const char*> texts;
  texts.reserve(query.matches().size());
  for (const Match& match : query.matches()) {
    const char* text = cleared_text(match.value);
    // Redis leaves strings and booleans alone, and its zero is an integer.
    const bool redis_clears = match.value.is_container() || match.value.is_numeric();
    query.portability().differs_in_other_dialect |= text != nullptr && !redis_clears;
    if (query.in_redis() && text != nullptr && !match.value.is_container())
      text = redis_clears ? "0" : nullptr;
    texts.push_back(text);
  }
  const size_t cleared = query.edit(
      key, [&](size_t i) { return texts[i] != nullptr; },
      [&](Editor& editor, Location location, size_t i) {
        editor.replace(location, parse_text(texts[i], 1).value);
      });
  query.declare(key, "json.clear", cleared);
  call.reply().integer(static_cast<int64_t>(cleared));
}

}  // namespace

void register_write_commands(HandlerMap& map) {
  map["json.set"] = json_set_command;
  map["json.mset"] = json_mset_command;
  map["json.merge"] = merge_command;
  map["json.del"] = del_command;
  map["json.forget"] = del_command;
  map["json.clear"] = clear_command;
}

}  // namespace kvasir::json
