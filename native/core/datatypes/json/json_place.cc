#include "datatypes/json/json_place.h"

#include "types/json/builder.h"

namespace kvasir::json {

void set_document(const Call& call, KeyWriter& key, Owned root, const char* event, Portability portability,
                  std::span<const Slice> argv) {
  const int64_t expire_ms = key.expire_ms();
  const bool keeps_expiry = expire_ms != kNoExpiry && follows_redis(call);
  key.set(Entry::make_collection(key.name(), kJson, make_document(std::move(root))));
  if (keeps_expiry) key.set_expire(expire_ms);
  declare(call, key, event, 1, portability, argv);
  // A replica with the other dialect must end with the same expiry time.
  if (expire_ms == kNoExpiry || !call.propagating()) return;
  if (!keeps_expiry && call.core.replication.has_served(ReplicaKind::kRedis)) {
    call.propagation().also({"PERSIST", key.name()});
  } else if (keeps_expiry && call.core.replication.has_served(ReplicaKind::kValkey)) {
    call.propagation().also({"PEXPIREAT", key.name(), std::to_string(expire_ms)});
  }
}

// The limit applies to the compact text. That is measured only if it can be over the limit: it is never
// longer than `text`, unless Redis's dialect has rewritten its numbers.
bool check_new_document(const Call& call, const Parsed& parsed, Slice text) {
  return (follows_redis(call) ? 6 * text.size : text.size) <= max_document_bytes(call) ||
         check_growth(call, {}, static_cast<int64_t>(text_size(parsed.value.value())));
}

bool check_placement(const Call& call, const Query& query, const Parsed& parsed, Placing placing,
                     Growth* growth) {
  const Value value = parsed.value.value();
  const auto size = static_cast<int64_t>(text_size(value));
  const bool frees = placing == Placing::kReplacement && query.are_disjoint();
  const Slice name = query.path().is_root() ? Slice() : query.path().segments().back().name;
  const auto name_size = static_cast<int64_t>(escaped_size(name));
  for (const Match& match : query.matches()) {
    if (!check_depth(call, query.selection().depth(match) + (match.is_parent ? 1 : 0) + parsed.depth))
      return false;
    growth->text_bytes += size;
    if (match.is_parent) {
      growth->text_bytes += name_size + (match.value.count() > 0 ? 4 : 3);
    } else if (frees) {
      growth->text_bytes -= static_cast<int64_t>(text_size(match.value));
    }
  }
  if (!check_growth(call, query.root(), growth->text_bytes)) return false;
  if (query.matches().size() < 2) return true;
  const Addition member = Addition::member(name.size, value);
  const Addition copy = Addition::element(value);
  const auto addition = [&](size_t i) {
    const Match& match = query.matches()[i];
    if (match.is_parent) return member;
    if (placing == Placing::kPatch && value.is_object() && match.value.is_object())
      return Addition::merging(value, match.value);
    return frees ? copy.replacing(match.value) : copy;
  };
  return query.check_memory(addition, growth->memory_bytes);
}

Owned last_name(const Query& query) {
  Builder name;
  name.string(query.path().segments().back().name);
  return name.finish();
}

size_t place_value(const EditedDocument& document, const Query& query, Owned value) {
  size_t left = query.matches().size();
  return query.edit(document, kToAnyValue, [&](Editor& editor, Location location, size_t i) {
    Owned placed = --left == 0 ? Owned(value.release()) : Owned(value.value());
    if (!query.matches()[i].is_parent) return editor.replace(location, std::move(placed));
    editor.add_member(location, last_name(query).value(), std::move(placed));
  });
}

const char* placement_error(const Query& query) {
  using Miss = Selection::Miss;
  const Miss miss = query.selection().miss();
  if (miss == Miss::kNotObject) return "ERROR Cannot insert a member into a non-object value";
  return miss == Miss::kNoMember ? kNoSuchPath : query.mismatch();
}

bool select_redis_places(const Call& call, Query& query, Existence only) {
  if (!query.select(only == Existence::kExisting ? Selection::Purpose::kUpdate : Selection::Purpose::kSet))
    return false;
  if (only == Existence::kExisting) {
    // valkey-json would also want the members that are missing.
    query.portability().differs_in_other_dialect |= !query.path().is_definite();
    return true;
  }
  const bool found = !query.matches().empty();
  if (!query.path().is_definite())
    return (found && only == Existence::kAny) || fail(call, "ERR wrong static path");
  return found || query.path().segments().back().op == Segment::Op::kName ||
         fail(call, "ERR array index out of range");
}

bool fail_below_missing_root(const Call& call) {
  return fail(call, follows_redis(call) ? "ERR new objects must be created at the root"
                                        : "SYNTAXERR A new Valkey key's path must be root");
}

}  // namespace kvasir::json
