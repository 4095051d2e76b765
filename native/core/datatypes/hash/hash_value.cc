#include "datatypes/hash/hash_value.h"

#include <limits>
#include <optional>
#include <string>

#include "base/math/numbers.h"
#include "commands/replica_needs.h"
#include "keyspace/value.h"

namespace kvasir {

void HashWriter::share_names() {
  if (!call_.core.settings.encodings.hash_share_field_names) return;
  // The base of an AOF and a slot import create each small hash with one command, or with one for each field
  // that has a deadline.
  if ((!existed_ || had_deadlines_) &&
      (call_.ks().is_loading() || (call_.ks().clustered() && call_.db().hidden(call_.key(1).slot)))) {
    hash_share_loaded_names(&edit());
  } else {
    hash_share_names(&edit(), last_added_or_removed_, key_hash());
  }
  unchanged();
}

bool HashWriter::is_large_packed_hash() const {
  // A copy of a smaller one takes no more than a few undo records.
  constexpr size_t kMinBytes = 2048;
  return !had_deadlines_ && entry()->encoding() != Encoding::kHashtable &&
         value_bytes(*entry(), 1) >= kMinBytes;
}

HashStored HashWriter::set_field_undoably(Slice field, const HashInput& value) {
  DCHECK(prefers_undo());
  const EncodingLimits& limits = call_.core.settings.encodings;
  std::optional<std::string> old;
  char digits[kInt64Chars + 1];
  if (HashValue found; hash_get(view(), field, {}, &found)) old = found.str(digits).str();
  const auto revert = [&limits, name = field.str(), old](Collection& c) {
    old ? static_cast<void>(hash_set(&c, limits, name, {*old}, kNoExpiry, false, {}))
        : static_cast<void>(hash_remove(&c, name, {}));
  };
  const size_t undo_bytes = sizeof revert + field.size + (old ? old->size() : 0);
  const size_t most = value_bytes(*entry(), 1) / 2;
  UndoableEdit edit(this);
  Collection& hash = edit.collection();
  edit.log()->record({revert, undo_bytes}, most);
  return hash_set(&hash, search_, limits, field, value, kNoExpiry, false, clock_);
}

void note_field_deadline(const Call& call, int64_t deadline) {
  constexpr int64_t kLatestInRedis = (int64_t{1} << 46) - 1;
  if (deadline != kNoExpiry && deadline > kLatestInRedis) note_inapplicable(call, ReplicaKind::kRedis);
}

void ChangedFields::propagate_removal() const {
  if (!rewrite_) return;
  std::vector<Slice> argv{"HDEL", call_.arg(1)};
  argv.insert(argv.end(), fields_.begin(), fields_.end());
  call_.propagation().rewrite(argv);
}

void ChangedFields::propagate_deadline(int64_t deadline) const {
  note_field_deadline(call_, deadline);
  if (!rewrite_) return;
  char time[kInt64Chars], count[kInt64Chars];
  std::vector<Slice> argv{deadline == kNoExpiry ? "HPERSIST" : "HPEXPIREAT", call_.arg(1)};
  if (deadline != kNoExpiry) argv.emplace_back(time, format_i64(time, deadline));
  argv.emplace_back("FIELDS");
  argv.emplace_back(count, format_u64(count, count_));
  argv.insert(argv.end(), fields_.begin(), fields_.end());
  call_.propagation().rewrite(argv);
}

void reply_field(const Call& call, CollectionView c, Slice field, const FieldClock& clock, uint64_t hash) {
  HashValue value;
  if (c.data != nullptr && hash_get(c, field, clock, &value, hash)) {
    reply_value(call, value);
  } else {
    call.reply().null();
  }
}

bool find_field_list(const Call& call, int from, FieldList* list) {
  for (int i = from; i < call.argc() - 1; i++) {
    if (!equals_nocase(call.arg(i), "fields")) continue;
    list->token = i;
    list->first = i + 2;
    return true;
  }
  return false;
}

bool check_field_count(const Call& call, const FieldList& list, int words, const char* mismatch) {
  int64_t n;
  if (!parse_i64(call.arg(list.token + 1), &n)) {
    call.not_an_integer();
    return false;
  }
  const int left = call.argc() - list.first;
  if (n > 0 && n <= std::numeric_limits<int>::max() && n * words == left) return true;
  call.reply().error(mismatch);
  return false;
}

bool parse_field_list(const Call& call, const char* mismatch, FieldList* list) {
  if (!equals_nocase(call.arg(2), "fields")) {
    call.syntax_error();
    return false;
  }
  list->token = 2;
  list->first = 4;
  return check_field_count(call, *list, 1, mismatch);
}

}  // namespace kvasir
