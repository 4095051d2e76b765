// JSON commands that describe the matching values: their type, length, names and size.
#include "datatypes/json/descriptor.h"
#include "datatypes/json/json_query.h"

namespace kvasir::json {

namespace {

constexpr const char* kRedisNotAnObject = "ERR Path does not exist or not an object";
constexpr TargetType kToObjects = {[](Value v) { return v.is_object(); },
                                   "WRONGTYPE JSON element is not an object"};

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
  query.reply(kToAnyValue, [&](size_t i) {
    const Value v = query.matches()[i].value;
    if (!query.in_redis()) return reply.status(kind_name(v));
    uint64_t large = 0;
    reply.bulk(read_large_unsigned(v, &large) ? "integer" : kind_name(v));
  });
}

// Redis's replies if a command has nothing to describe. nullptr stands for null.
struct RedisMisses {
  const char* no_key;      // unless the path is a legacy path, which gives null
  const char* no_match;    // of a legacy path
  const char* wrong_kind;  // of the first match of a legacy path
};
constexpr RedisMisses kAnyMisses = {nullptr, kRedisNoSuchPath, nullptr};

// Returns the root of the key's document, or an empty Value after replying.
Value read_described(const Call& call, int key_arg, const RedisMisses& misses) {
  if (!check_max_args(call, key_arg + 2)) return {};
  const Entry* entry = call.ks().lookup_read(call.db(), call.key(key_arg));
  if (entry != nullptr) return check_document(call, entry) ? root_of(entry->collection()) : Value();
  const bool fails = misses.no_key != nullptr && follows_redis(call) &&
                     !Path::is_legacy(path_arg(call, key_arg + 1), Syntax::kRedis);
  fails ? call.reply().error(misses.no_key) : call.reply().null();
  return {};
}

// With a legacy path, Redis looks only at the first match. Returns false after replying.
bool check_first_match(const Call& call, const Query& query, const TargetType& applies,
                       const RedisMisses& misses) {
  const std::vector<Match>& matches = query.matches();
  if (!query.path().is_legacy() || (!matches.empty() && applies.to(matches[0].value))) return true;
  const char* const error = matches.empty() ? misses.no_match : misses.wrong_kind;
  error == nullptr ? call.reply().null() : call.reply().error(error);
  return false;
}

struct Measure {
  size_t (*of)(Value);
  const TargetType& applies = kToAnyValue;
  RedisMisses misses = kAnyMisses;
};

// Replies with a number for each match. A measure of any value visits all of it.
void reply_measures(const Call& call, Value root, int key_arg, const Measure& measure) {
  Query query(call, root, path_arg(call, key_arg + 1));
  if (!query.select(Selection::Purpose::kRead)) return;
  if (!(query.in_redis() ? check_first_match(call, query, measure.applies, measure.misses)
                         : query.check_legacy(measure.applies)))
    return;
  if (&measure.applies == &kToAnyValue) {
    for (const Match& match : query.matches()) query.budget().spend(rough_size(match.value) / 8);
    if (!query.check_budget()) return;
  }
  query.reply(measure.applies, [&](size_t i) {
    call.reply().integer(static_cast<int64_t>(measure.of(query.matches()[i].value)));
  });
}

void measure_command(const Call& call, int key_arg, const Measure& measure) {
  if (const Value root = read_described(call, key_arg, measure.misses))
    reply_measures(call, root, key_arg, measure);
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
  constexpr RedisMisses kMisses = {kRedisNoSuchKey, kRedisNoSuchPath,
                                   "WRONGTYPE wrong type of path value - expected string"};
  measure_command(call, 1, {[](Value v) { return v.text().size; }, kToStrings, kMisses});
}

void arrlen_command(Call& call) {
  measure_command(call, 1,
                  {count_children, kToArrays, {kRedisNoSuchKey, kRedisNoSuchPath, kToArrays.redis_error}});
}

void objlen_command(Call& call) {
  constexpr RedisMisses kMisses = {kRedisNotAnObject, nullptr,
                                   "WRONGTYPE wrong type of path value - expected object"};
  measure_command(call, 1, {count_children, kToObjects, kMisses});
}

void debug_memory_command(Call& call) {
  if (!follows_redis(call)) return measure_command(call, 2, {memory_size});
  const Entry* entry = call.ks().lookup_read(call.db(), call.key(2));
  if (entry == nullptr)
    return Path::is_legacy(path_arg(call, 3), Syntax::kRedis) ? call.reply().integer(0)
                                                              : call.reply().array(0);
  if (check_document(call, entry)) reply_measures(call, root_of(entry->collection()), 2, {memory_size});
}

void debug_fields_command(Call& call) {
  measure_command(call, 2, {[](Value v) { return v.is_container() ? count_descendants(v) : 1; }});
}

void debug_depth_command(Call& call) { measure_command(call, 2, {path_depth}); }

void reply_names(const Call& call, Value object) {
  call.reply().array(static_cast<int64_t>(object.count()));
  for (Children c(object); c.next();) call.reply().bulk(c.name.text());
}

// valkey-json gives an empty array for a value that is no object, and for a legacy path the first object that
// has members.
void reply_names_as_valkey(const Call& call, const Query& query) {
  const bool legacy = query.path().is_legacy();
  if (legacy && query.matches().empty() &&
      (query.has_legacy_wildcard_on_scalar() || query.mismatch() == nullptr))
    return call.reply().null();
  if (!query.check_legacy(kToObjects)) return;
  if (!legacy) call.reply().array(std::ssize(query.matches()));
  for (const Match& match : query.matches()) {
    if (match.value.is_object() && match.value.count() > 0) {
      reply_names(call, match.value);
      if (legacy) return;
    } else if (!legacy) {
      call.reply().array(0);
    }
  }
  if (legacy) call.reply().array(0);
}

// JSON.OBJKEYS key [path]
void objkeys_command(Call& call) {
  constexpr RedisMisses kMisses = {kRedisNoSuchKey, nullptr, kRedisNotAnObject};
  const Value root = read_described(call, 1, kMisses);
  if (!root) return;
  Query query(call, root, path_arg(call, 2));
  if (!query.select(Selection::Purpose::kRead)) return;
  size_t bytes = 0;
  for (const Match& match : query.matches()) {
    if (!match.value.is_object()) continue;
    for (Children c(match.value); c.next();) bytes += c.name.text().size + 6;
    if (bytes > max_reply_bytes(root)) return call.reply().error(kReplyTooLarge);
  }
  if (!query.in_redis()) return reply_names_as_valkey(call, query);
  if (check_first_match(call, query, kToObjects, kMisses))
    query.reply(kToObjects, [&](size_t i) { reply_names(call, query.matches()[i].value); });
}

}  // namespace

void register_read_commands(HandlerMap& map) {
  map["json.type"] = type_command;
  map["json.strlen"] = json_strlen_command;
  map["json.arrlen"] = arrlen_command;
  map["json.objlen"] = objlen_command;
  map["json.objkeys"] = objkeys_command;
  map["json.debug|memory"] = debug_memory_command;
  map["json.debug|fields"] = debug_fields_command;
  map["json.debug|depth"] = debug_depth_command;
}

}  // namespace kvasir::json
