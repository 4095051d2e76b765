#include "datatypes/json/json_query.h"

#include "base/numbers.h"

namespace kvasir::json {

namespace {

constexpr const char* kTooDeep = "LIMIT Document path nesting limit is exceeded";
constexpr const char* kTooLarge = "LIMIT Document size limit is exceeded";

size_t max_depth(const Call& call) {
  return is_replayed(call) ? kMaxDepth : static_cast<size_t>(call.core.settings.json_max_depth);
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
         fail(call, "WRONGTYPE Value is not an integer");
}

bool value_arg(const Call& call, int arg, Parsed* out) {
  if (call.arg(arg).size > kMaxTextBytes) return fail(call, kTooLarge);
  const Slice text = call.arg(arg);
  *out = parse_text(text, max_depth(call));
  // valkey-json stops reading at a NUL byte, and propagates the whole argument.
  if (out->status == Parsed::Status::kInvalid && is_replayed(call) && out->offset < text.size &&
      text[out->offset] == '\0')
    *out = parse_text({text.data, out->offset}, max_depth(call));
  if (out->status == Parsed::Status::kOk) return true;
  const char* const error = out->status == Parsed::Status::kTooDeep
                                ? kTooDeep
                                : "SYNTAXERR Failed to parse JSON string due to syntax error";
  call.reply().errorf("%s at offset %zu", error, out->offset);
  return false;
}

bool check_document(const Call& call, const Entry* entry) {
  return entry == nullptr || entry->type() == kJson || fail(call, "WRONGTYPE Not a JSON document key");
}

bool require_document(const Call& call, const Entry* entry) {
  return entry == nullptr ? fail(call, kNoSuchKey) : check_document(call, entry);
}

Value read_document(const Call& call, int key_arg) {
  const Entry* entry = call.ks().lookup_read(call.db(), call.key(key_arg));
  if (entry == nullptr) call.reply().null();
  return entry != nullptr && check_document(call, entry) ? root_of(entry->collection()) : Value();
}

bool check_depth(const Call& call, size_t depth) { return depth <= max_depth(call) || fail(call, kTooDeep); }

bool check_growth(const Call& call, Value root, int64_t growth) {
  if (growth <= 0) return true;
  const size_t limit = max_document_bytes(call);
  const auto added = static_cast<size_t>(growth);
  if (root && 6 * rough_size(root) + added <= limit) return true;
  return (root ? text_size(root) : 0) + added <= limit || fail(call, kTooLarge);
}

Budget budget_for(const Call& call, Value root) {
  if (is_replayed(call)) return Budget::unlimited();
  Budget budget;
  budget.add_document(root);
  return budget;
}

bool Query::select(Selection::Purpose purpose) {
  if (!path_.error().empty()) return fail(call_, path_.error());
  selection_.emplace(root_, path_, purpose, budget_);
  return check_budget();
}

bool Query::check_budget() const { return !budget_.exhausted() || fail(call_, kTooMuchWork); }

const char* Query::mismatch() const {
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
  if (!path_.is_legacy()) return true;
  if (matches().empty()) return check_mismatch() && fail(call_, kNoSuchPath);
  return std::ranges::any_of(matches(), applies.to, &Match::value) || fail(call_, applies.error);
}

}  // namespace kvasir::json
