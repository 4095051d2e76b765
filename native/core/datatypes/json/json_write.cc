// JSON commands that set, merge and delete values of any kind.
#include <map>

#include "datatypes/json/descriptor.h"
#include "datatypes/json/json_query.h"
#include "types/json/big.h"
#include "types/json/builder.h"

namespace kvasir::json {

namespace {

using Miss = Selection::Miss;

constexpr const char* kNewKeyNeedsRoot = "SYNTAXERR A new Valkey key's path must be root";
constexpr const char* kNotAnObject = "ERROR Cannot insert a member into a non-object value";

bool is_root(Slice path) { return path.empty() || path == Slice("$") || path == Slice("."); }

// Drops the expiry time, as valkey-json does.
void set_document(KeyWriter& key, Owned root) {
  key.set(Entry::make_collection(key.name(), kJson, make_document(std::move(root))));
}

// Checks the size limit. The limit applies to the compact text, which is never longer than `text`, so the
// compact text is measured only if `text` is over the limit.
bool check_new_document(const Call& call, const Parsed& parsed, Slice text) {
  return text.size <= max_document_bytes(call) ||
         check_growth(call, {}, static_cast<int64_t>(text_size(parsed.value.value())));
}

// The error if the path gives no location to store a value at, or nullptr.
const char* placement_error(const Query& query) {
  const Miss miss = query.selection().miss();
  return miss == Miss::kNoMember ? kNoSuchPath : miss == Miss::kNotObject ? kNotAnObject : query.mismatch();
}

bool check_places(const Call& call, const Query& query) {
  return placement_error(query) == nullptr || fail(call, placement_error(query));
}

bool select_places(const Call& call, Query& query) {
  return query.select(Selection::Purpose::kSet) && check_places(call, query);
}

// Recursive matches may contain each other.
bool are_disjoint(const Query& query) { return query.matches().size() == 1 || !query.path().is_recursive(); }

// Checks the limits for putting a value at every match. Adds the bytes by which the document would grow to
// *growth, which may already count earlier edits. `replaces`: the matched values go away.
bool check_placement(const Call& call, const Query& query, const Parsed& parsed, bool replaces,
                     int64_t* growth) {
  const auto size = static_cast<int64_t>(text_size(parsed.value.value()));
  const bool disjoint = are_disjoint(query);
  for (const Match& match : query.matches()) {
    if (!check_depth(call, query.selection().depth(match) + (match.is_parent ? 1 : 0) + parsed.depth))
      return false;
    *growth += size;
    if (match.is_parent) {
      *growth += static_cast<int64_t>(escaped_size(query.path().segments().back().name)) +
                 (match.value.count() > 0 ? 4 : 3);
    } else if (replaces && disjoint) {
      *growth -= static_cast<int64_t>(text_size(match.value));
    }
  }
  return check_growth(call, query.root(), *growth);
}

Owned last_name(const Query& query) {
  Builder name;
  name.string(query.path().segments().back().name);
  return name.finish();
}

size_t place_value(Collection& document, const Query& query, Owned value) {
  size_t left = query.matches().size();
  return query.edit(document, kToAnyValue, [&](Editor& editor, Location location, size_t i) {
    Owned placed = --left == 0 ? Owned(value.release()) : Owned(value.value());
    if (!query.matches()[i].is_parent) return editor.replace(location, std::move(placed));
    editor.add_member(location, last_name(query).value(), std::move(placed));
  });
}

// JSON.SET key path value [NX | XX]
void json_set_command(Call& call) {
  if (!check_max_args(call, 5)) return;
  const bool nx = call.argc() == 5 && equals_nocase(call.arg(4), "nx");
  const bool xx = call.argc() == 5 && equals_nocase(call.arg(4), "xx");
  if (call.argc() == 5 && !nx && !xx) return call.reply().error("SYNTAXERR Command syntax error");
  KeyWriter key = write_key(call, 1);
  if (!check_document(call, key.entry())) return;
  Parsed parsed;
  if (is_root(call.arg(2))) {
    // A replayed NX already succeeded on the originating server. The key can still exist here, because Redis
    // deletes a document that JSON.DEL empties and we keep it.
    const bool overrides_nx = nx && key.exists() && is_replayed(call);
    if ((key.exists() ? nx : xx) && !overrides_nx) return call.reply().null();
    if (!value_arg(call, 3, &parsed) || !check_new_document(call, parsed, call.arg(3))) return;
    if (overrides_nx && call.propagating()) call.propagation().rewrite(call.argv.first(4));
    set_document(key, std::move(parsed.value));
    declare(key, "json.set", 1);
    return call.reply().ok();
  }
  if (!key.exists()) return call.reply().error(kNewKeyNeedsRoot);
  Query query(call, root_of(key.view()), call.arg(2));
  // For XX with a path that can match several values, Redis sets the members that exist, while valkey-json
  // requires all of them to exist.
  const bool existing_only = xx && is_replayed(call) && !query.path().is_definite();
  if (!query.select(existing_only ? Selection::Purpose::kUpdate : Selection::Purpose::kSet) ||
      !check_places(call, query))
    return;
  if (std::ranges::any_of(query.matches(), [&](const Match& m) { return m.is_parent ? xx : nx; }))
    return call.reply().null();
  int64_t growth = 0;
  if (!value_arg(call, 3, &parsed) || !check_placement(call, query, parsed, true, &growth)) return;
  declare(key, "json.set", place_value(key.edit(), query, std::move(parsed.value)));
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
    int64_t growth = 0;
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
    if (is_root(path)) {
      accept(arg, plan);
      if (!value_arg(call_, arg + 2, &parsed)) return false;
      plan.growth = static_cast<int64_t>(text_size(parsed.value.value()));
      return check_growth(call_, {}, plan.growth);
    }
    if (!key.exists()) return fail(call_, "SYNTAXERR Command syntax error");
    Query query(call_, root_of(key.view()), path);
    if (!select(query, plan)) return false;
    if (is_replayed(call_) && placement_error(query) != nullptr) return true;
    accept(arg, plan);
    if (repeated && (!query.path().is_definite() || nears_size_limit(query.root(), plan, arg)))
      plan.needs_dry_run = true;
    return check_places(call_, query) && value_arg(call_, arg + 2, &parsed) &&
           (plan.needs_dry_run || check_placement(call_, query, parsed, !repeated, &plan.growth));
  }

  // Whether setting this definite path may take the document over the size limit. The estimate can be too
  // high, because `growth` does not subtract the values that later paths replace.
  [[nodiscard]] bool nears_size_limit(Value root, const Plan& plan, int arg) const {
    const size_t most = text_size(root) + escaped_size(call_.arg(arg + 1)) + 4 + call_.arg(arg + 2).size;
    return static_cast<int64_t>(most) + plan.growth > static_cast<int64_t>(max_document_bytes(call_));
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
      budget_.add_document(query.root());
    }
    query.budget() = budget_;
    const bool selected = query.select(Selection::Purpose::kSet);
    budget_ = query.budget();
    return selected;
  }

  // Checks the limits by making the key's edits on a copy.
  bool dry_run(Plan& plan) {
    plan.budgeted_size = 0;
    Owned copy(root_of(write_key(call_, plan.args[0]).view()));
    for (const int arg : plan.args) {
      const Parsed& parsed = value_of(arg);
      Query query(call_, copy.value(), call_.arg(arg + 1));
      int64_t growth = 0;
      if (!select(query, plan) || !check_placement(call_, query, parsed, true, &growth)) return false;
      Collection document = make_document(std::exchange(copy, Owned()));
      place_value(document, query, Owned(parsed.value.value()));
      copy = Owned(Cell::adopt(document.data));
    }
    return true;
  }

  void apply(int arg) {
    KeyWriter key = write_key(call_, arg);
    size_t edits = 1;
    if (is_root(call_.arg(arg + 1))) {
      set_document(key, std::move(value_of(arg).value));
    } else {
      Query query(call_, root_of(key.view()), call_.arg(arg + 1));
      query.budget() = Budget::unlimited();
      query.select(Selection::Purpose::kSet);
      edits = place_value(key.edit(), query, std::move(value_of(arg).value));
    }
    declare(key, "json.mset", edits);
  }

  const Call& call_;
  std::vector<Parsed> values_;
  std::vector<int> accepted_;  // the key arguments to apply
  std::map<std::string_view, Plan> plans_;
  Budget budget_;
};

void json_mset_command(Call& call) {
  if (call.argc() % 3 == 1 || wrong_arity(call)) MultiSet(call).run();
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

// JSON.MERGE key path patch
void merge_command(Call& call) {
  KeyWriter key = write_key(call, 1);
  Parsed parsed;
  if (!check_document(call, key.entry()) || !value_arg(call, 3, &parsed)) return;
  const Value patch = parsed.value.value();
  if (!key.exists()) {
    if (!is_root(call.arg(2))) return call.reply().error(kNewKeyNeedsRoot);
    if (!check_new_document(call, parsed, call.arg(3))) return;
    set_document(key, patched(patch));
    declare(key, "json.merge", 1);
    return call.reply().ok();
  }
  Query query(call, root_of(key.view()), call.arg(2));
  if (!select_places(call, query)) return;
  if (query.matches().size() > 1) query.budget().spend(query.matches().size() * (rough_size(patch) / 8));
  if (!query.check_budget()) return;
  // check_placement() adds the whole patch size for each match, so subtract the excess here.
  int64_t growth = 0;
  if (are_disjoint(query)) {
    const auto size = static_cast<int64_t>(text_size(patch));
    for (const Match& match : query.matches())
      growth += match.is_parent ? 0 : merge_growth(match.value, patch) - size;
  }
  if (!check_placement(call, query, parsed, false, &growth)) return;
  const auto changes = [&](size_t i) { return !query.matches()[i].is_parent || patch.kind() != Kind::kNull; };
  const size_t edits =
      query.edit(key.edit(), changes, [&](Editor& editor, std::vector<Step>& location, size_t i) {
        if (!query.matches()[i].is_parent) return merge_at(editor, location, patch);
        editor.add_member(location, last_name(query).value(), patched(patch));
      });
  declare(key, "json.merge", edits);
  call.reply().ok();
}

// JSON.DEL key [path]
void del_command(Call& call) {
  if (!check_max_args(call, 3)) return;
  KeyWriter key = write_key(call, 1);
  if (!check_document(call, key.entry())) return;
  if (!key.exists()) return call.reply().integer(0);
  size_t deleted = 1;
  if (is_root(path_arg(call, 2))) {
    key.remove(call.core.settings.lazyfree_lazy_user_del);
  } else {
    Query query(call, root_of(key.view()), call.arg(2));
    if (!query.select(Selection::Purpose::kUpdate)) return;
    if (!query.has_legacy_wildcard_on_scalar() && !query.check_mismatch()) return;
    const auto below_root = [&](size_t i) { return query.selection().depth(query.matches()[i]) > 0; };
    deleted = query.edit(key.edit(), below_root,
                         [](Editor& editor, Location location, size_t) { editor.erase(location); });
  }
  declare(key, "json.del", deleted);
  call.reply().integer(static_cast<int64_t>(deleted));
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
  if (!check_max_args(call, 3)) return;
  KeyWriter key = write_key(call, 1);
  if (!require_document(call, key.entry())) return;
  Query query(call, root_of(key.view()), path_arg(call, 2));
  if (!query.select(Selection::Purpose::kUpdate) || !query.check_mismatch()) return;
  std::vector<const char*> texts;
  texts.reserve(query.matches().size());
  for (const Match& match : query.matches()) texts.push_back(cleared_text(match.value));
  const size_t cleared = query.edit(
      key.edit(), [&](size_t i) { return texts[i] != nullptr; },
      [&](Editor& editor, Location location, size_t i) {
        editor.replace(location, parse_text(texts[i], 1).value);
      });
  declare(key, "json.clear", cleared);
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
