// Field expiry commands: HEXPIRE, HTTL, HPERSIST and their variants.
#include "datatypes/hash/hash_deadline.h"

#include <algorithm>
#include <vector>

#include "commands/expire_args.h"
#include "datatypes/hash/descriptor.h"

namespace kvasir {

bool rerun_with_options_first(const Call& call, int words) {
  FieldList list;
  int64_t fields;
  if (!call.is_replay() || !find_field_list(call, 2, &list) || !parse_i64(call.arg(list.token + 1), &fields))
    return false;
  if (fields < 1 || fields > (call.argc() - list.first - 1) / words) return false;
  const int options = list.first + static_cast<int>(fields) * words;
  std::vector<Slice> argv(call.argv.begin(), call.argv.end());
  // With a second FIELDS among the options, each rerun would reorder the arguments again, without end.
  if (std::any_of(argv.begin() + options, argv.end(), [](Slice s) { return equals_nocase(s, "fields"); }))
    return false;
  std::rotate(argv.begin() + list.token, argv.begin() + options, argv.end());
  Call reordered{call.core, call.execution, call.client, call.command,    argv,
                 nullptr,   call.first_key, 0,           call.has_readers};
  call.command.handler(reordered);
  call.effects = std::move(reordered.effects);
  return true;
}

namespace {

// The values are HEXPIRE's reply codes.
enum class FieldExpireResult : int8_t { kAbsent = -2, kConditionFailed = 0, kDeadlineSet = 1, kExpired = 2 };

// Sets a field's deadline, or deletes the field if the deadline has passed. `conditions`: see
// condition_holds().
FieldExpireResult set_field_deadline(HashWriter& hash, Slice field, uint64_t field_hash, int64_t deadline,
                                     uint32_t conditions) {
  HashValue value;
  if (!hash.get_field(field, &value, field_hash)) return FieldExpireResult::kAbsent;
  if (!condition_holds(conditions, value.deadline, deadline)) return FieldExpireResult::kConditionFailed;
  if (hash.clock().past(deadline)) {
    hash.remove_field(field);
    return FieldExpireResult::kExpired;
  }
  hash.redate_field(field, deadline);
  return FieldExpireResult::kDeadlineSet;
}

// The values are HPERSIST's reply codes.
enum class FieldPersisted : int8_t { kAbsent = -2, kNoDeadline = -1, kPersisted = 1 };

FieldPersisted persist_field(HashWriter& hash, Slice field, uint64_t field_hash) {
  HashValue value;
  if (!hash.get_field(field, &value, field_hash)) return FieldPersisted::kAbsent;
  if (value.deadline == kNoExpiry) return FieldPersisted::kNoDeadline;
  hash.redate_field(field, kNoExpiry);
  return FieldPersisted::kPersisted;
}

// HEXPIRE key time [NX | XX | GT | LT] FIELDS numfields field ...
void expire_hash_fields(const Call& call, TimeUnit unit, int64_t base_ms) {
  if (rerun_with_options_first(call, 1)) return;
  FieldList list;
  uint32_t conditions = 0;
  if (!find_field_list(call, 3, &list)) return call.reply().error(kFieldCountMismatch);
  if (!parse_conditions(call, 3, list.token, &conditions)) return;
  if (!check_field_count(call, list, 1, kFieldCountMismatch)) return;
  int64_t deadline;
  if (!parse_deadline(call, 2, unit, base_ms, 0, &deadline)) return;
  HashWriter hash(call);
  if (!check_type(call, hash, Type::kHash)) return;

  call.reply().array(call.argc() - list.first);
  ChangedFields changed(call);
  const auto report = [&](int i, FieldExpireResult dated) {
    if (dated == FieldExpireResult::kDeadlineSet || dated == FieldExpireResult::kExpired)
      changed.add(call.arg(i));
    call.reply().integer(static_cast<int64_t>(dated));
  };
  if (const int64_t common = hash.common_deadline(list.first);
      common != kNoExpiry && !hash.clock().past(deadline) && condition_holds(conditions, common, deadline)) {
    hash.redate_common(deadline);
    for (int i = list.first; i < call.argc(); i++) report(i, FieldExpireResult::kDeadlineSet);
  } else {
    hash.for_each_field(list.first, 1, [&](int i, uint64_t known) {
      report(i, set_field_deadline(hash, call.arg(i), known, deadline, conditions));
    });
  }
  if (changed.count() == 0) return;
  const bool expired = hash.clock().past(deadline);
  if (expired) {
    call.ks().stats.expired_fields += changed.count();
    changed.propagate_removal();
  } else {
    changed.propagate_deadline(deadline);
  }
  changed.declare(hash, expired ? "hexpired" : "hexpire");
}

void hexpire_command(Call& call) { expire_hash_fields(call, TimeUnit::kSeconds, call.ks().now_ms); }
void hexpireat_command(Call& call) { expire_hash_fields(call, TimeUnit::kSeconds, 0); }
void hpexpire_command(Call& call) { expire_hash_fields(call, TimeUnit::kMilliseconds, call.ks().now_ms); }
void hpexpireat_command(Call& call) { expire_hash_fields(call, TimeUnit::kMilliseconds, 0); }

// HPERSIST key FIELDS numfields field ...
void hpersist_command(Call& call) {
  FieldList list;
  if (!parse_field_list(call, kFieldCountMismatch, &list)) return;
  HashWriter hash(call);
  if (!check_type(call, hash, Type::kHash)) return;
  call.reply().array(call.argc() - list.first);
  ChangedFields changed(call);
  hash.for_each_field(list.first, 1, [&](int i, uint64_t known) {
    const FieldPersisted persisted = persist_field(hash, call.arg(i), known);
    if (persisted == FieldPersisted::kPersisted) changed.add(call.arg(i));
    call.reply().integer(static_cast<int64_t>(persisted));
  });
  if (changed.count() == 0) return;
  changed.propagate_deadline(kNoExpiry);
  changed.declare(hash, "hpersist");
}

// HTTL key FIELDS numfields field ...: -2: no such field, -1: no deadline.
void report_deadlines(const Call& call, TimeUnit unit, bool remaining) {
  FieldList list;
  if (!parse_field_list(call, "ERR syntax error", &list)) return;
  const FoundHash found = read_hash(call, 1);
  if (found.wrong) return;
  const FieldClock clock = call.ks().field_clock();
  call.reply().array(call.argc() - list.first);
  FieldSearch search;
  const CollectionView c = found ? found.collection() : CollectionView{};
  const auto reply_one = [&](int i, uint64_t known) {
    HashValue value;
    if (!found || !hash_get(c, search, call.arg(i), clock, &value, known)) {
      call.reply().integer(-2);
    } else if (value.deadline == kNoExpiry) {
      call.reply().integer(-1);
    } else {
      call.reply().integer(deadline_as_reply(value.deadline, unit, remaining, call.ks().now_ms));
    }
  };
  for_each_element(call, list.first, 1, [c] { return hash_dict(c); }, reply_one);
}

void httl_command(Call& call) { report_deadlines(call, TimeUnit::kSeconds, true); }
void hpttl_command(Call& call) { report_deadlines(call, TimeUnit::kMilliseconds, true); }
void hexpiretime_command(Call& call) { report_deadlines(call, TimeUnit::kSeconds, false); }
void hpexpiretime_command(Call& call) { report_deadlines(call, TimeUnit::kMilliseconds, false); }

}  // namespace

void register_hash_deadline_commands(HandlerMap& map) {
  map["hexpire"] = hexpire_command;
  map["hexpireat"] = hexpireat_command;
  map["hpexpire"] = hpexpire_command;
  map["hpexpireat"] = hpexpireat_command;
  map["hpersist"] = hpersist_command;
  map["httl"] = httl_command;
  map["hpttl"] = hpttl_command;
  map["hexpiretime"] = hexpiretime_command;
  map["hpexpiretime"] = hpexpiretime_command;
}

}  // namespace kvasir
