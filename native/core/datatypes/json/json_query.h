// Helpers shared by the JSON commands: arguments, limits, and a path evaluated on a key's document.
//
// A function that returns false has replied with an error. Every command makes all its checks before its
// first edit, so an error changes nothing.
#pragma once

#include <optional>

#include "commands/found_value.h"
#include "commands/memory_room.h"
#include "datatypes/json/json_dialect.h"
#include "datatypes/json/json_memory.h"
#include "types/json/document.h"
#include "types/json/parser.h"
#include "types/json/selection.h"

namespace kvasir::json {

inline constexpr const char* kNoSuchPath = "NONEXISTENT JSON path does not exist";
inline constexpr const char* kOutOfBounds = "OUTOFBOUNDARIES Array index is out of bounds";
inline constexpr const char* kReplyTooLarge = "LIMIT The reply is too large for the size of the document";
inline constexpr const char* kRedisNoSuchKey =
    "ERR could not perform this operation on a key that doesn't exist";
inline constexpr const char* kRedisNoSuchPath = "ERR Path does not exist";
// The deepest nesting that Redis accepts.
inline constexpr size_t kRedisMaxDepth = 127;

inline bool fail(const Call& call, Slice error) {
  call.reply().error(error);
  return false;
}

bool wrong_arity(const Call& call);
// Redis ignores further arguments.
inline bool check_max_args(const Call& call, int argc) {
  return call.argc() <= argc || follows_redis(call) || wrong_arity(call);
}
// Returns the path in argument `arg`, or the legacy root path if the argument is absent.
inline Slice path_arg(const Call& call, int arg) { return arg < call.argc() ? call.arg(arg) : Slice("."); }
inline bool is_root(const Call& call, Slice path) { return Path::is_root(path, syntax_of(call)); }
// Parses argument `arg` as an integer. Leaves *out alone if the argument is absent.
bool integer_arg(const Call& call, int arg, int64_t* out);
// Stops building the value when it exceeds the size limit or maxmemory.
bool value_arg(const Call& call, int arg, Parsed* out, std::optional<FloatWidth> array_width = {});

// Checks that the entry is a JSON document or nullptr (a missing key).
bool check_document(const Call& call, const Entry* entry);
bool require_document(const Call& call, const Entry* entry);
// Returns the root of the key's document, or an empty Value after replying with null or an error.
Value read_document(const Call& call, int key_arg);

// The configured limits and the work budget do not apply to a replayed command (is_replayed()).
size_t max_document_bytes(const Call& call);
bool check_depth(const Call& call, size_t depth);
// Checks the length of the document's text after it has grown by `growth`. The root may be absent.
bool check_growth(const Call& call, Value root, int64_t growth);
void add_to_budget(const Call& call, Value root, Budget* budget);
Budget budget_for(const Call& call, Value root);
inline size_t max_reply_bytes(Value root) { return (size_t{64} << 20) + 8 * rough_size(root); }

// The values that a command applies to, and its errors for a legacy path that matches none of them.
struct TargetType {
  bool (*to)(Value v);
  const char* error;
  const char* redis_error = kRedisNoSuchPath;
};
inline constexpr TargetType kToAnyValue = {[](Value) { return true; }, nullptr};
inline constexpr TargetType kToArrays = {[](Value v) { return v.is_array(); },
                                         "WRONGTYPE JSON element is not an array",
                                         "ERR Path does not exist or not an array"};
inline constexpr TargetType kToStrings = {[](Value v) { return v.kind() == Kind::kString; },
                                          "WRONGTYPE JSON element is not a string",
                                          "ERR Path does not exist or not a string"};

// The document of a key, or a temporary one.
class EditedDocument {
  UndoableEdit edit_;

 public:
  EditedDocument(KeyWriter& key) : edit_(&key), collection(edit_.collection()), log(edit_.log()) {}
  EditedDocument(Collection& temporary) : edit_(nullptr), collection(temporary) {}
  EditedDocument(const EditedDocument&) = delete;
  EditedDocument& operator=(const EditedDocument&) = delete;

  Collection& collection;
  UndoLog* const log = nullptr;
};

class Query {
 public:
  // `key_arg` is the argument that names the document.
  Query(const Call& call, Value root, Slice path, int key_arg = 1);

  [[nodiscard]] Value root() const { return root_; }
  [[nodiscard]] const Path& path() const { return path_; }
  [[nodiscard]] bool in_redis() const { return is_redis(path_.syntax()); }
  // Precondition: select() has succeeded.
  // NOLINTNEXTLINE(bugprone-unchecked-optional-access)
  [[nodiscard]] const Selection& selection() const { return *selection_; }
  [[nodiscard]] const std::vector<Match>& matches() const { return selection().matches(); }
  [[nodiscard]] int64_t count(const TargetType& applies) const {
    return std::ranges::count_if(matches(), applies.to, &Match::value);
  }
  Budget& budget() { return budget_; }
  Portability& portability() { return portability_; }

  bool select(Selection::Purpose purpose);
  // Reads, and also accepts a projection.
  bool select_or_compute();
  [[nodiscard]] bool check_budget() const;
  // Returns valkey-json's error if the path indexes a non-array, has an index out of bounds, or applies a
  // wildcard to a scalar. Otherwise returns nullptr.
  [[nodiscard]] const char* mismatch() const;
  [[nodiscard]] bool check_mismatch() const { return mismatch() == nullptr || fail(call_, mismatch()); }
  // valkey-json ignores this mismatch in JSON.DEL, JSON.TYPE and JSON.OBJKEYS.
  [[nodiscard]] bool has_legacy_wildcard_on_scalar() const {
    return path_.is_legacy() && selection().miss() == Selection::Miss::kNotContainer;
  }
  // Fails if the path is a legacy path and matches no value that the command applies to.
  [[nodiscard]] bool check_legacy(const TargetType& applies) const;

  bool select_to_read(const TargetType& applies) {
    return select(Selection::Purpose::kRead) && check_legacy(applies);
  }
  bool select_to_update(const TargetType& applies) {
    return select(Selection::Purpose::kUpdate) && check_mismatch() && check_legacy(applies);
  }

  // Whether no match repeats or contains another.
  [[nodiscard]] bool are_disjoint() const;
  // Drops the matches that repeat another or lie inside one.
  void keep_outermost();
  // Drops the matches at which a value of this nesting would be too deep for Redis. Returns whether there
  // were any.
  bool drop_too_deep(size_t value_depth);
  // The position of the previous match with the same value. Only in Redis's dialect do writes have such
  // matches, and they are edited once for each.
  [[nodiscard]] std::optional<size_t> previous_occurrence(size_t i) const;
  // How often the value has been matched, up to and including this match.
  [[nodiscard]] size_t occurrence(size_t i) const {
    return occurrences_.empty() ? 1 : occurrences_[i].number;
  }

  // Checks maxmemory for edits at several matches. One match takes a value that was charged when it was
  // built. `planned` sums the bytes of a command with several paths.
  [[nodiscard]] bool check_memory(const AdditionAt& addition, size_t* planned = nullptr) const;

  // Calls reply_one(position in matches()) for each applicable match, in an array with null for the others.
  // For a legacy path, calls it only for the first or last one.
  template <class ReplyOne>
  void reply(const TargetType& applies, const ReplyOne& reply_one, bool legacy_takes_last = false) const {
    reply_where([&](size_t i) { return applies.to(matches()[i].value); }, reply_one, legacy_takes_last);
  }
  template <class Applies, class ReplyOne>
  void reply_where(const Applies& applies, const ReplyOne& reply_one, bool legacy_takes_last) const {
    const size_t count = matches().size();
    if (!path_.is_legacy()) call_.reply().array(static_cast<int64_t>(count));
    for (size_t n = 0; n < count; n++) {
      const size_t i = path_.is_legacy() && legacy_takes_last ? count - 1 - n : n;
      if (applies(i)) {
        reply_one(i);
        if (path_.is_legacy()) return;
      } else if (!path_.is_legacy()) {
        call_.reply().null();
      }
    }
  }

  // Calls edit_one(editor, location, position in matches()) for each match for which wanted(position) holds,
  // and returns their number. Only `wanted` may read the matches' values.
  template <class Wanted, class EditOne>
  size_t edit(const EditedDocument& document, const Wanted& wanted, const EditOne& edit_one) const {
    std::vector<size_t> order = selection().edit_order();
    std::erase_if(order, [&](size_t i) { return !wanted(i); });
    Editor editor(document.collection, document.log);
    std::vector<Step> location;
    for (const size_t i : order) {
      selection().locate(matches()[i], &location);
      edit_one(editor, location, i);
    }
    return order.size();
  }
  template <class EditOne>
  size_t edit(const EditedDocument& document, const TargetType& applies, const EditOne& edit_one) const {
    return edit(document, [&](size_t i) { return applies.to(matches()[i].value); }, edit_one);
  }

  void declare(KeyWriter& key, const char* event, size_t edits, std::span<const Slice> argv = {}) const {
    json::declare(call_, key, event, edits, portability_, argv);
  }

 private:
  [[nodiscard]] bool check_read_permission() const;
  [[nodiscard]] bool may_repeat() const;
  void link_occurrences();
  [[nodiscard]] bool selects_alike_in_other_dialect(Selection::Purpose purpose) const;
  // NOLINTNEXTLINE(bugprone-unchecked-optional-access)
  void keep_matches(const std::vector<bool>& kept) { selection_->keep(kept); }

  const Call& call_;
  const Value root_;
  const Slice text_;
  const int key_arg_;
  Path path_;
  Budget budget_;
  std::optional<Selection> selection_;
  Portability portability_;
  bool outermost_ = false;
  struct Occurrence {
    size_t number;
    size_t previous;  // a position in matches(), unless `number` is 1
  };
  std::vector<Occurrence> occurrences_;  // by match; empty if none can repeat
};

}  // namespace kvasir::json
