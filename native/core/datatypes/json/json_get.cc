// JSON.GET, JSON.MGET and JSON.RESP: the commands that reply with the matching values.
#include <array>
#include <unordered_set>

#include "datatypes/json/descriptor.h"
#include "datatypes/json/json_format.h"

namespace kvasir::json {

namespace {

void write_matches(Writer& out, const std::vector<Match>& matches, bool only_first) {
  if (only_first) return out.value(matches.front().value);
  out.open('[');
  for (const Match& match : matches) {
    if (out.overflowed()) break;
    out.item();
    out.value(match.value);
  }
  out.close(']');
}

size_t rough_size_of(const std::vector<Match>& matches) {
  size_t bytes = 0;
  for (const Match& match : matches) bytes += rough_size(match.value);
  return bytes;
}

struct GetOptions {
  Layout layout;
  ReplyFormat format = ReplyFormat::kText;
  std::vector<Slice> paths;
};

bool is_format_name(Slice word) {
  return std::ranges::any_of(std::array{"string", "strings", "expand", "expand1"},
                             [&](const char* name) { return equals_nocase(word, name); });
}

bool parse_get_options(const Call& call, GetOptions* options) {
  for (int i = 2; i < call.argc(); i++) {
    const Slice word = call.arg(i);
    Slice* const option = equals_nocase(word, "indent")    ? &options->layout.indent
                          : equals_nocase(word, "newline") ? &options->layout.newline
                          : equals_nocase(word, "space")   ? &options->layout.space
                                                           : nullptr;
    const bool format = equals_nocase(word, "format"), is_last = i + 1 == call.argc();
    if (option != nullptr) {
      if (is_last)
        return follows_redis(call) ? wrong_arity(call) : fail(call, "SYNTAXERR Command syntax error");
      *option = call.arg(++i);
    } else if (format && follows_redis(call)) {
      if (call.reply().resp == 2 && options->paths.empty()) return fail_format_in_resp2(call);
      if (is_last) return wrong_arity(call);
      if (!parse_reply_format(call, call.arg(++i), "STRING", &options->format)) return false;
    } else if (format && !is_last && is_format_name(call.arg(i + 1))) {
      return fail(call, "SYNTAXERR FORMAT needs module-dialect redis");
    } else if (!equals_nocase(word, "noescape")) {
      options->paths.push_back(word);
    }
  }
  return true;
}

// Calls use(query, text of the path) for each path. They share one work budget.
template <class Use>
bool for_each_path(const Call& call, Value root, std::span<const Slice> paths, const Use& use) {
  Budget budget = budget_for(call, root);
  for (const Slice path : paths) {
    Query query(call, root, path);
    query.budget() = budget;
    if (!query.select_or_compute() || !use(query, path)) return false;
    budget = query.budget();
  }
  return true;
}

void get_several_paths(const Call& call, Value root, std::span<const Slice> paths, Writer& out) {
  const Syntax syntax = syntax_of(call);
  const bool legacy = std::ranges::all_of(paths, [&](Slice path) { return Path::is_legacy(path, syntax); });
  std::unordered_set<std::string_view> written;
  out.open('{');
  const bool valid = for_each_path(call, root, paths, [&](const Query& query, Slice path) {
    if (legacy && !query.check_legacy(kToAnyValue)) return false;
    if (query.in_redis() && !written.insert(path.view()).second) return true;
    out.member(path);
    write_matches(out, query.matches(), legacy && query.path().is_legacy());
    return true;
  });
  out.close('}');
  if (valid) reply_text(call, out);
}

// Replies with an array of matches for each path. The paths are evaluated twice, so that an error precedes
// the reply.
void get_expanded(const Call& call, Value root, const GetOptions& options) {
  size_t bytes = 0, count = 0;
  const size_t most = max_reply_bytes(root);
  const bool valid = for_each_path(call, root, options.paths, [&](const Query& query, Slice) {
    bytes += rough_size_of(query.matches());
    count += query.matches().size();
    return bytes <= most || fail(call, kReplyTooLarge);
  });
  if (!valid) return;
  call.reply().array(std::ssize(options.paths));
  for (const Slice path : options.paths) {
    Query query(call, root, path);
    query.budget() = Budget::unlimited();
    query.select_or_compute();
    call.reply().array(std::ssize(query.matches()));
    for (const Match& match : query.matches())
      reply_formatted(call, match.value, options.format, options.layout,
                      most / count + 6 * rough_size(match.value));
  }
}

// JSON.GET key [INDENT text] [NEWLINE text] [SPACE text] [NOESCAPE] [FORMAT name] [path ...]
void json_get_command(Call& call) {
  GetOptions options;
  if (!parse_get_options(call, &options)) return;
  const Value root = read_document(call, 1);
  if (!root) return;
  if (options.format != ReplyFormat::kText && call.reply().resp != 2) {
    if (options.paths.empty()) options.paths.emplace_back("$");
    return get_expanded(call, root, options);
  }
  Writer out(options.layout, max_reply_bytes(root), &call.reply());
  if (options.paths.size() > 1) return get_several_paths(call, root, options.paths, out);
  if (options.paths.empty()) {
    out.value(root);
  } else {
    Query query(call, root, options.paths[0]);
    if (!query.select_or_compute() || !query.check_legacy(kToAnyValue)) return;
    write_matches(out, query.matches(), query.path().is_legacy());
  }
  reply_text(call, out);
}

void reply_one_of_many(const Call& call, Value root, const Path& path, Budget& budget) {
  const Selection selection(root, path, Selection::Purpose::kRead, budget);
  if (budget.exhausted()) return call.reply().error(budget.error());
  if (path.is_legacy() && selection.matches().empty()) return call.reply().null();
  Writer out({}, max_reply_bytes(root), &call.reply());
  write_matches(out, selection.matches(), path.is_legacy());
  // Only a text that is longer than its document counts as work.
  budget.spend((out.text().size - std::min(out.text().size, 6 * rough_size(root))) / 8);
  reply_text(call, out);
}

// JSON.MGET key [key ...] path. Redis replies with null for a key of another type, and for an invalid path.
void json_mget_command(Call& call) {
  const bool redis = follows_redis(call);
  const Path path(call.arg(call.argc() - 1), syntax_of(call));
  if (!path.error().empty() && !redis) return call.reply().error(path.error());
  // All keys share one work budget. Each document adds the part for its size once, however often it is named.
  Budget budget;
  std::unordered_set<const uint8_t*> budgeted;
  std::vector<Value> roots;
  for (int i = 1; i < call.argc() - 1; i++) {
    const Entry* entry = call.ks().lookup_read(call.db(), call.key(i));
    if (!redis && !check_document(call, entry)) return;
    const bool found = entry != nullptr && entry->type() == kJson && path.error().empty();
    roots.push_back(found ? root_of(entry->collection()) : Value());
    if (found && ((path.is_definite() && path.projection() == nullptr && !roots.back().is_big()) ||
                  budgeted.insert(roots.back().address()).second))
      add_to_budget(call, roots.back(), &budget);
  }
  call.reply().array(std::ssize(roots));
  for (const Value root : roots) {
    if (!call.within_output_limit()) return;
    if (!root) {
      call.reply().null();
    } else if (budget.exhausted()) {
      call.reply().error(budget.error());
    } else {
      reply_one_of_many(call, root, path, budget);
    }
  }
}

// valkey-json wraps each member in an array, and gives a fraction as text.
void reply_as_resp(Reply& reply, Value v, bool redis) {
  switch (v.kind()) {
    case Kind::kNull:
      return reply.null();
    case Kind::kBoolean:
      return reply.status(v.boolean() ? "true" : "false");
    case Kind::kInteger:
      return reply.integer(v.integer());
    case Kind::kNumber:
      return redis ? reply.real(v.real()) : reply.bulk(v.text());
    case Kind::kString:
      return reply.bulk(v.text());
    case Kind::kArray:
    case Kind::kObject:
      break;
  }
  reply.array(static_cast<int64_t>(v.count()) * (redis && v.is_object() ? 2 : 1) + 1);
  reply.status(v.is_object() ? "{" : "[");
  for (Children c(v); c.next();) {
    if (c.name && !redis) reply.array(2);
    if (c.name) reply.bulk(c.name.text());
    reply_as_resp(reply, c.value, redis);
  }
}

// JSON.RESP key [path]
void resp_command(Call& call) {
  if (!check_max_args(call, 3)) return;
  const Value root = read_document(call, 1);
  if (!root) return;
  Query query(call, root, path_arg(call, 2));
  if (!query.select_or_compute() || !query.check_legacy(kToAnyValue)) return;
  if (!query.path().is_legacy() && rough_size_of(query.matches()) > max_reply_bytes(root))
    return call.reply().error(kReplyTooLarge);
  query.reply(kToAnyValue,
              [&](size_t i) { reply_as_resp(call.reply(), query.matches()[i].value, query.in_redis()); });
}

}  // namespace

void register_get_commands(HandlerMap& map) {
  map["json.get"] = json_get_command;
  map["json.mget"] = json_mget_command;
  map["json.resp"] = resp_command;
}

}  // namespace kvasir::json
