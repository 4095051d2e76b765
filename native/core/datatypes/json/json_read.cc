// JSON commands that read values of any kind, and those for objects.
#include "base/numbers.h"
#include "datatypes/json/descriptor.h"
#include "datatypes/json/json_query.h"
#include "types/json/writer.h"

namespace kvasir::json {

namespace {

constexpr TargetType kToObjects = {[](Value v) { return v.is_object(); },
                                   "WRONGTYPE JSON element is not an object"};

void write_matches(Writer& out, const std::vector<Match>& matches, bool only_first) {
  if (only_first) return out.value(matches.front().value);
  out.open('[');
  for (const Match& match : matches) {
    out.item();
    out.value(match.value);
  }
  out.close(']');
}

void reply_text(const Call& call, const Writer& out) {
  out.overflowed() ? call.reply().error(kReplyTooLarge) : call.reply().bulk(out.text());
}

void get_several_paths(const Call& call, Value root, std::span<const Slice> paths, Writer& out) {
  const bool legacy = std::ranges::none_of(paths, [](Slice path) { return path.view().starts_with('$'); });
  Budget budget = budget_for(call, root);
  out.open('{');
  for (const Slice path : paths) {
    Query query(call, root, path);
    query.budget() = budget;
    if (!query.select(Selection::Purpose::kRead) || (legacy && !query.check_legacy(kToAnyValue))) return;
    budget = query.budget();
    out.member(path);
    write_matches(out, query.matches(), legacy);
  }
  out.close('}');
  reply_text(call, out);
}

// JSON.GET key [INDENT text] [NEWLINE text] [SPACE text] [NOESCAPE] [path ...]
void json_get_command(Call& call) {
  Layout layout;
  std::vector<Slice> paths;
  for (int i = 2; i < call.argc(); i++) {
    const Slice word = call.arg(i);
    Slice* const option = equals_nocase(word, "indent")    ? &layout.indent
                          : equals_nocase(word, "newline") ? &layout.newline
                          : equals_nocase(word, "space")   ? &layout.space
                                                           : nullptr;
    if (option != nullptr) {
      if (++i == call.argc()) return call.reply().error("SYNTAXERR Command syntax error");
      *option = call.arg(i);
    } else if (!equals_nocase(word, "noescape")) {
      paths.push_back(word);
    }
  }
  const Value root = read_document(call, 1);
  if (!root) return;
  Writer out(layout, max_reply_bytes(root));
  if (paths.size() > 1) return get_several_paths(call, root, paths, out);
  if (paths.empty()) {
    out.value(root);
  } else {
    Query query(call, root, paths[0]);
    if (!query.select_to_read(kToAnyValue)) return;
    write_matches(out, query.matches(), query.path().is_legacy());
  }
  reply_text(call, out);
}

// JSON.MGET key [key ...] path
void json_mget_command(Call& call) {
  const Path path(call.arg(call.argc() - 1));
  if (!path.error().empty()) return call.reply().error(path.error());
  std::vector<Value> roots;
  for (int i = 1; i < call.argc() - 1; i++) {
    const Entry* entry = call.ks().lookup_read(call.db(), call.key(i));
    if (!check_document(call, entry)) return;
    roots.push_back(entry == nullptr ? Value() : root_of(entry->collection()));
  }
  // All keys share one work budget, to which each document adds only the part for its own size. Repeating a
  // key thus does not multiply the base allowance.
  Budget budget;
  call.reply().array(static_cast<int64_t>(roots.size()));
  for (const Value root : roots) {
    if (!call.within_output_limit()) return;
    if (!root) {
      call.reply().null();
      continue;
    }
    budget.add_document(root);
    const Selection selection(root, path, Selection::Purpose::kRead, budget);
    if (budget.exhausted()) {
      call.reply().error(kTooMuchWork);
    } else if (path.is_legacy() && selection.matches().empty()) {
      call.reply().null();
    } else {
      Writer out({}, max_reply_bytes(root));
      write_matches(out, selection.matches(), path.is_legacy());
      budget.spend(out.text().size / 8);
      reply_text(call, out);
    }
  }
}

const char* kind_name(Value v) {
  static constexpr const char* kNames[] = {"null",   "boolean", "integer", "number",
                                           "string", "array",   "object"};
  return kNames[static_cast<size_t>(v.kind())];
}

// JSON.TYPE key [path]
void type_command(Call& call) {
  if (!check_max_args(call, 3)) return;
  Reply& reply = call.reply();
  const Entry* entry = call.ks().lookup_read(call.db(), call.key(1));
  if (!check_document(call, entry)) return;
  const bool wrapped = wants_redis_shapes(call);
  if (entry == nullptr) {
    if (wrapped) reply.array(1);
    return reply.null();
  }
  Query query(call, root_of(entry->collection()), path_arg(call, 2));
  if (!query.select(Selection::Purpose::kRead)) return;
  const bool missing = query.path().is_legacy() && query.matches().empty();
  if (missing && !query.has_legacy_wildcard_on_scalar() && !query.check_mismatch()) return;
  if (wrapped) reply.array(1);
  if (missing) return reply.null();
  query.reply(kToAnyValue, [&](size_t i) { reply.status(kind_name(query.matches()[i].value)); });
}

// Replies with a number for each match. `linear`: measuring visits the whole value.
void reply_measures(const Call& call, int key_arg, const TargetType& applies, size_t (*measure)(Value),
                    bool linear) {
  if (!check_max_args(call, key_arg + 2)) return;
  const Value root = read_document(call, key_arg);
  if (!root) return;
  Query query(call, root, path_arg(call, key_arg + 1));
  if (!query.select_to_read(applies)) return;
  if (linear) {
    for (const Match& match : query.matches()) query.budget().spend(rough_size(match.value) / 8);
    if (!query.check_budget()) return;
  }
  query.reply(applies, [&](size_t i) {
    call.reply().integer(static_cast<int64_t>(measure(query.matches()[i].value)));
  });
}

size_t count_children(Value v) { return v.count(); }

size_t count_descendants(Value v) {
  if (!v.is_container()) return 0;
  size_t count = v.count();
  for (Children c(v); c.next();) count += count_descendants(c.value);
  return count;
}

// The length of the longest path in the value.
size_t path_depth(Value v) {
  size_t depth = 0;
  if (v.is_container()) {
    for (Children c(v); c.next();) depth = std::max(depth, path_depth(c.value) + 1);
  }
  return depth;
}

void json_strlen_command(Call& call) {
  reply_measures(
      call, 1, kToStrings, [](Value v) { return v.text().size; }, false);
}

void arrlen_command(Call& call) { reply_measures(call, 1, kToArrays, count_children, false); }

void objlen_command(Call& call) { reply_measures(call, 1, kToObjects, count_children, false); }

void debug_memory_command(Call& call) {
  reply_measures(
      call, 2, kToAnyValue, [](Value v) { return memory_size(v, SIZE_MAX); }, true);
}

void debug_fields_command(Call& call) {
  reply_measures(
      call, 2, kToAnyValue, [](Value v) { return v.is_container() ? count_descendants(v) : 1; }, true);
}

void debug_depth_command(Call& call) { reply_measures(call, 2, kToAnyValue, path_depth, true); }

// JSON.OBJKEYS key [path]
void objkeys_command(Call& call) {
  if (!check_max_args(call, 3)) return;
  const Value root = read_document(call, 1);
  if (!root) return;
  Query query(call, root, path_arg(call, 2));
  if (!query.select(Selection::Purpose::kRead)) return;
  const bool legacy = query.path().is_legacy();
  if (query.has_legacy_wildcard_on_scalar()) return call.reply().null();
  if (legacy && query.matches().empty() && query.mismatch() == nullptr) return call.reply().null();
  if (!query.check_legacy(kToObjects)) return;
  size_t bytes = 0;
  for (const Match& match : query.matches()) {
    if (!match.value.is_object()) continue;
    for (Children c(match.value); c.next();) bytes += c.name.text().size + 6;
    if (bytes > max_reply_bytes(root)) return call.reply().error(kReplyTooLarge);
  }
  if (!legacy) call.reply().array(static_cast<int64_t>(query.matches().size()));
  for (const Match& match : query.matches()) {
    const size_t count = match.value.is_object() ? match.value.count() : 0;
    if (legacy && count == 0) continue;
    call.reply().array(static_cast<int64_t>(count));
    if (count == 0) continue;
    for (Children c(match.value); c.next();) call.reply().bulk(c.name.text());
    if (legacy) return;
  }
  if (legacy) call.reply().array(0);
}

void reply_as_resp(Reply& reply, Value v) {
  switch (v.kind()) {
    case Kind::kNull:
      return reply.null();
    case Kind::kBoolean:
      return reply.status(v.boolean() ? "true" : "false");
    case Kind::kInteger:
      return reply.integer(v.integer());
    case Kind::kNumber:
    case Kind::kString:
      return reply.bulk(v.text());
    case Kind::kArray:
    case Kind::kObject:
      break;
  }
  reply.array(static_cast<int64_t>(v.count()) + 1);
  reply.status(v.is_object() ? "{" : "[");
  for (Children c(v); c.next();) {
    if (c.name) {
      reply.array(2);
      reply.bulk(c.name.text());
    }
    reply_as_resp(reply, c.value);
  }
}

// JSON.RESP key [path]
void resp_command(Call& call) {
  if (!check_max_args(call, 3)) return;
  const Value root = read_document(call, 1);
  if (!root) return;
  Query query(call, root, path_arg(call, 2));
  if (!query.select_to_read(kToAnyValue)) return;
  size_t bytes = 0;
  for (const Match& match : query.matches()) bytes += rough_size(match.value);
  if (!query.path().is_legacy() && bytes > max_reply_bytes(root)) return call.reply().error(kReplyTooLarge);
  query.reply(kToAnyValue, [&](size_t i) { reply_as_resp(call.reply(), query.matches()[i].value); });
}

}  // namespace

void register_read_commands(HandlerMap& map) {
  map["json.get"] = json_get_command;
  map["json.mget"] = json_mget_command;
  map["json.type"] = type_command;
  map["json.strlen"] = json_strlen_command;
  map["json.arrlen"] = arrlen_command;
  map["json.objlen"] = objlen_command;
  map["json.objkeys"] = objkeys_command;
  map["json.resp"] = resp_command;
  map["json.debug|memory"] = debug_memory_command;
  map["json.debug|fields"] = debug_fields_command;
  map["json.debug|depth"] = debug_depth_command;
}

}  // namespace kvasir::json
