#include "datatypes/json/json_query.h"

#include <unordered_map>
#include <unordered_set>

#include "base/math/numbers.h"
#include "types/json/utf8.h"

namespace kvasir::json {

namespace {

constexpr const char* kTooDeep = "LIMIT Document path nesting limit is exceeded";
constexpr const char* kRedisTooDeep = "ERR recursion limit exceeded";
constexpr const char* kTooLarge = "LIMIT Document size limit is exceeded";
// A value may exceed the size limit by this much while it is built, because it may shrink: a patch can delete
// members, and a member can repeat a name.
constexpr size_t kSizeTolerance = 64 << 10;

size_t max_depth(const Call& call) {
  if (is_replayed(call)) return kMaxDepth;
  const auto configured = static_cast<size_t>(call.core.settings.json_max_depth);
  return follows_redis(call) ? std::min(configured, kRedisMaxDepth) : configured;
}

const char* too_deep(const Call& call) { return follows_redis(call) ? kRedisTooDeep : kTooDeep; }

// Valkey's dialect allows deeper nesting than a Redis replica does.
void note_depth(const Call& call, size_t depth) {
  if (depth > kRedisMaxDepth && (call.command.flags & kCmdWrite) != 0 && !follows_redis(call))
    note_inapplicable(call, ReplicaKind::kRedis);
}

bool report_parse_error(const Call& call, const Parsed& parsed) {
  const char* error = follows_redis(call) ? "ERR expected valid JSON"
                                          : "SYNTAXERR Failed to parse JSON string due to syntax error";
  switch (parsed.status) {
    case Parsed::Status::kOk:
      return true;
    case Parsed::Status::kTooLarge:
      return fail(call, kTooLarge);
    case Parsed::Status::kOutOfMemory:
      return fail(call, refuse_oom(call, memory_room(call).limit));
    case Parsed::Status::kTooDeep:
      error = too_deep(call);
      break;
    case Parsed::Status::kOutOfRange:
      error = "ERR value out of range for the FPHA type";
      break;
    case Parsed::Status::kInvalid:
      break;
  }
  call.reply().errorf("%s at offset %zu", error, parsed.offset);
  return false;
}

size_t argument_bytes(const Call& call) {
  size_t bytes = 0;
  for (const Slice arg : call.argv.first(std::min<size_t>(call.argv.size(), 8))) bytes += arg.size;
  return bytes;
}

std::vector<std::pair<const uint8_t*, bool>> sorted_places(const Selection& selection) {
  std::vector<std::pair<const uint8_t*, bool>> places;
  places.reserve(selection.matches().size());
  for (const Match& match : selection.matches()) places.emplace_back(match.value.address(), match.is_parent);
  std::ranges::sort(places);
  return places;
}

}  // namespace

size_t max_document_bytes(const Call& call) {
  // The longest argument that a slot migration can send, and so the largest document.
  constexpr size_t kLargest = size_t{512} << 20;
  if (is_replayed(call)) return kMaxTextBytes;
  const auto configured = static_cast<size_t>(call.core.settings.json_max_document_bytes);
  return configured == 0 ? kLargest : std::min(configured, kLargest);
}

bool wrong_arity(const Call& call) {
  return fail(call, "ERR wrong number of arguments for '" + call.command.fullname + "' command");
}

bool integer_arg(const Call& call, int arg, int64_t* out) {
  return arg >= call.argc() || parse_i64(call.arg(arg), out) ||
         fail(call,
              follows_redis(call) ? "ERR Couldn't parse as integer" : "WRONGTYPE Value is not an integer");
}

bool value_arg(const Call& call, int arg, Parsed* out, std::optional<FloatWidth> array_width) {
  const Slice text = call.arg(arg);
  if (text.size > kMaxTextBytes) return fail(call, kTooLarge);
  const bool redis = follows_redis(call), replayed = is_replayed(call);
  if (redis && !replayed && !is_utf8(text)) return fail(call, "ERR Couldn't parse as UTF-8 string");
  const TextOptions options = {
      {max_document_bytes(call) + kSizeTolerance, memory_room(call, text.size).bytes}, redis, array_width};
  *out = parse_text(text, max_depth(call), options);
  // valkey-json stops reading at a NUL byte, and propagates the whole argument. Older versions of Redis stop
  // after the first complete value.
  if (out->status == Parsed::Status::kInvalid && replayed && out->offset < text.size &&
      (redis || text[out->offset] == '\0'))
    *out = parse_text({text.data, out->offset}, max_depth(call), options);
  if (!report_parse_error(call, *out)) return false;
  note_depth(call, out->depth);
  return true;
}

bool check_document(const Call& call, const Entry* entry) {
  return entry == nullptr || entry->type() == kJson ||
         fail(call, follows_redis(call) ? "WRONGTYPE Existing key has wrong Redis type"
                                        : "WRONGTYPE Not a JSON document key");
}

bool require_document(const Call& call, const Entry* entry) {
  if (entry != nullptr) return check_document(call, entry);
  return fail(call, follows_redis(call) ? kRedisNoSuchKey : "NONEXISTENT Document key does not exist");
}

Value read_document(const Call& call, int key_arg) {
  const Entry* entry = call.ks().lookup_read(call.db(), call.key(key_arg));
  if (entry == nullptr) call.reply().null();
  return entry != nullptr && check_document(call, entry) ? root_of(entry->collection()) : Value();
}

bool check_depth(const Call& call, size_t depth) {
  if (depth > max_depth(call)) return fail(call, too_deep(call));
  note_depth(call, depth);
  return true;
}

bool check_growth(const Call& call, Value root, int64_t growth) {
  if (growth <= 0) return true;
  const size_t limit = max_document_bytes(call);
  const auto added = static_cast<size_t>(growth);
  if (root && 6 * rough_size(root) + added <= limit) return true;
  return (root ? text_size(root) : 0) + added <= limit || fail(call, kTooLarge);
}

void add_to_budget(const Call& call, Value root, Budget* budget) {
  budget->add_document(root, root.is_big() ? memory_room(call).bytes : SIZE_MAX);
}

Budget budget_for(const Call& call, Value root) {
  if (is_replayed(call)) return Budget::unlimited();
  Budget budget;
  add_to_budget(call, root, &budget);
  return budget;
}

Query::Query(const Call& call, Value root, Slice path, int key_arg)
    : call_(call),
      root_(root),
      text_(path),
      key_arg_(key_arg),
      path_(path, syntax_of(call)),
      budget_(budget_for(call, root)) {
  if (in_redis() && (!path_.error().empty() || path_.projection() != nullptr || path_.has_leading_space()) &&
      is_replayed(call))
    path_ = Path(path, Syntax::kPlainRedis);
}

bool Query::select(Selection::Purpose purpose) {
  if (path_.projection() != nullptr) {
    return fail(call_,
                "ERR computed/projection expressions are only supported by JSON.GET/JSON.MGET/JSON.RESP");
  }
  if (purpose == Selection::Purpose::kRead) return select_or_compute();
  if (!path_.error().empty()) return fail(call_, path_.error());
  if (path_.has_leading_space() && path_.syntax() == Syntax::kRedis)
    return fail(call_,
                "ERR A string in the path of a write must not begin with a space, which Redis would drop");
  if (path_.has_filter() && !check_read_permission()) return false;
  selection_.emplace(root_, path_, purpose, budget_);
  if (!check_budget()) return false;
  if (may_repeat()) link_occurrences();
  portability_.extends_valkey |= path_.extends_valkey();
  if (compares_dialects(call_))
    portability_.differs_in_other_dialect |= !selects_alike_in_other_dialect(purpose);
  return true;
}

bool Query::select_or_compute() {
  if (!path_.error().empty()) return fail(call_, path_.error());
  selection_.emplace(root_, path_, Selection::Purpose::kRead, budget_);
  return check_budget();
}

// The reply and the effect of a write with a filter reveal the values that the filter tests.
bool Query::check_read_permission() const {
  const Client& client = call_.client;
  if (client.user == nullptr || !client.user->restricted || call_.is_replay()) return true;
  const auto allows = [&](const Selector& s) {
    return (s.all_commands || s.has_bit(call_.command)) &&
           (s.all_databases || std::ranges::count(s.databases, client.db) > 0) &&
           (s.all_keys || s.may_access(call_.arg(key_arg_), kKeyAccess));
  };
  if (std::ranges::any_of(client.user->selectors, allows)) return true;
  const AclContext context = client.flags.fake           ? AclContext::kScript
                             : call_.execution.depth > 0 ? AclContext::kMulti
                                                         : AclContext::kToplevel;
  return fail(call_, "NOPERM " + acl_denied(call_.core, client, call_.command, call_.argv,
                                            {Denied::kKey, key_arg_}, context));
}

bool Query::selects_alike_in_other_dialect(Selection::Purpose purpose) const {
  const Path other(text_, in_redis() ? Syntax::kValkey : Syntax::kRedis);
  if (!other.error().empty() || other.extends_valkey() || other.has_leading_space() ||
      other.projection() != nullptr)
    return false;
  Budget budget;
  add_to_budget(call_, root_, &budget);
  const Selection theirs(root_, other, purpose, budget);
  if (budget.exhausted() || sorted_places(theirs) != sorted_places(selection())) return false;
  return std::ranges::none_of(matches(), &Match::is_parent) ||
         other.segments().back().name == path_.segments().back().name;
}

bool Query::check_budget() const { return !budget_.exhausted() || fail(call_, budget_.error()); }

const char* Query::mismatch() const {
  if (in_redis()) return nullptr;
  switch (selection().miss()) {
    case Selection::Miss::kNotArray:
      return kToArrays.error;
    case Selection::Miss::kOutOfBounds:
      return kOutOfBounds;
    case Selection::Miss::kNotContainer:
      return path_.is_legacy() ? "SYNTAXERR Invalid use of wildcard" : "ERR Invalid use of wildcard";
    default:
      return nullptr;
  }
}

bool Query::check_legacy(const TargetType& applies) const {
  if (!path_.is_legacy() || std::ranges::any_of(matches(), applies.to, &Match::value)) return true;
  if (in_redis()) return fail(call_, applies.redis_error);
  return check_mismatch() && fail(call_, matches().empty() ? kNoSuchPath : applies.error);
}

bool Query::may_repeat() const {
  const auto count = [&](Segment::Op op) { return std::ranges::count(path_.segments(), op, &Segment::op); };
  return in_redis() && matches().size() > 1 &&
         (count(Segment::Op::kUnion) > 0 || count(Segment::Op::kDescend) > 1);
}

bool Query::are_disjoint() const {
  return matches().size() == 1 || outermost_ || (!path_.is_recursive() && !may_repeat());
}

void Query::keep_outermost() {
  if (are_disjoint()) return;
  std::unordered_set<const uint8_t*> matched;
  for (const Match& match : matches()) matched.insert(match.value.address());
  std::vector<bool> kept(matches().size());
  std::vector<Step> location;
  for (size_t i = 0; i < kept.size(); i++) {
    selection().locate(matches()[i], &location);
    Value v = root_;
    for (size_t depth = 0; !matched.contains(v.address()); depth++) v = v.child(location[depth]);
    kept[i] = v.address() == matches()[i].value.address() && !previous_occurrence(i);
  }
  keep_matches(kept);
  occurrences_.clear();
  outermost_ = true;
}

bool Query::drop_too_deep(size_t value_depth) {
  const auto fits = [&](const Match& match) {
    return selection().depth(match) + (match.is_parent ? 1 : 0) + value_depth <= kRedisMaxDepth;
  };
  if (std::ranges::all_of(matches(), fits)) return false;
  std::vector<bool> kept;
  for (const Match& match : matches()) kept.push_back(fits(match));
  keep_matches(kept);
  occurrences_.clear();
  portability_.differs_in_other_dialect = true;
  return true;
}

void Query::link_occurrences() {
  std::unordered_map<const uint8_t*, size_t> latest;
  for (size_t i = 0; i < matches().size(); i++) {
    const size_t previous =
        std::exchange(latest.try_emplace(matches()[i].value.address(), i).first->second, i);
    occurrences_.push_back({previous == i ? 1 : occurrences_[previous].number + 1, previous});
  }
}

std::optional<size_t> Query::previous_occurrence(size_t i) const {
  return occurrence(i) == 1 ? std::nullopt : std::optional(occurrences_[i].previous);
}

bool Query::check_memory(const AdditionAt& addition, size_t* planned) const {
  if (matches().size() < 2) return true;
  auto [room, limit] = memory_room(call_, argument_bytes(call_));
  if (room == SIZE_MAX) return true;
  if (planned != nullptr) room -= std::min(room, *planned);
  // The sum over several paths must not be a rough one.
  const size_t bytes = predict_memory(root_, selection(), addition, room, planned != nullptr);
  if (planned != nullptr) *planned += bytes;
  return bytes <= room || fail(call_, refuse_oom(call_, limit));
}

}  // namespace kvasir::json
