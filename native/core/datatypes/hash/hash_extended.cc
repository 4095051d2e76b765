// HSETEX, HGETEX and HGETDEL.
#include "base/math/numbers.h"
#include "commands/expire_args.h"
#include "commands/module_dialect.h"
#include "datatypes/hash/descriptor.h"
#include "datatypes/hash/hash_deadline.h"

namespace kvasir {

namespace {

struct DeadlineDigits {
  explicit DeadlineDigits(int64_t v) : size(format_i64(text, v)) {}
  [[nodiscard]] Slice slice() const { return {text, size}; }
  char text[kInt64Chars];
  size_t size;
};

// ------------------------------------------------------------------ HSETEX

// HSETEX key [NX | XX] [FNX | FXX] [EX | PX | EXAT | PXAT time | KEEPTTL] FIELDS numfields field value ...
class SetWithDeadline {
 public:
  explicit SetWithDeadline(const Call& call) : call_(call) {}

  void run() {
    if (!parse()) return;
    HashWriter hash(call_, Lookup::kUpsert);
    if (!check_type(call_, hash, Type::kHash)) return;
    const bool exists = hash.exists();
    if ((options_.has(kOptNx) && exists) || (options_.has(kOptXx) && !exists)) return refuse();
    if (!parse_time()) return;
    if (!field_conditions_hold(hash)) return refuse();
    hash.clock().past(deadline_) ? remove(hash) : set(hash);
    call_.reply().integer(1);
  }

 private:
  bool parse() {
    // A number right after the key shows that the originating server took a key "fields" for the keyword.
    int64_t count;
    const bool is_key_also_keyword = is_replayed(call_) && parse_i64(call_.arg(2), &count);
    if (!find_field_list(call_, is_key_also_keyword ? 1 : 2, &list_)) {
      call_.reply().error(kFieldCountMismatch);
      return false;
    }
    return parse_set_options(call_, OptionsOf::kHsetex, 2, list_.token, &options_) &&
           check_field_count(call_, list_, 2, kFieldCountMismatch);
  }

  bool parse_time() {
    if (!options_.has(kOptAnyTime)) return true;
    const TimeUnit unit = options_.has(kOptEx | kOptExat) ? TimeUnit::kSeconds : TimeUnit::kMilliseconds;
    const int64_t base = options_.has(kOptEx | kOptPx) ? call_.ks().now_ms : 0;
    return parse_deadline(call_, options_.time_arg, unit, base, 0, &deadline_);
  }

  void refuse() const { call_.reply().integer(0); }

  bool field_conditions_hold(const HashWriter& hash) {
    if (!options_.has(kOptFnx | kOptFxx)) return true;
    const bool wanted = options_.has(kOptFxx);
    for (int i = list_.first; i < call_.argc(); i += 2) {
      if (hash.has_field(call_.arg(i)) != wanted) return false;
    }
    return true;
  }

  void set(HashWriter& hash) {
    const auto fields = static_cast<size_t>(call_.argc() - list_.first) / 2;
    if (!hash.exists()) {
      const EncodingLimits& limits = call_.core.settings.encodings;
      hash.create(Type::kHash,
                  deadline_ != kNoExpiry ? hash_make_table(limits, fields) : hash_make(limits, 1, 0));
    }
    const bool keep = options_.has(kOptKeepTtl);
    std::vector<Slice> revived;
    if (deadline_ != kNoExpiry && hash.common_deadline(list_.first, 2) != kNoExpiry)
      hash.redate_common(deadline_);
    hash.for_each_field(list_.first, 2, [&](int i, uint64_t known) {
      const HashStored stored = hash.set_field(call_.arg(i), hash.input(i + 1), deadline_, keep, known);
      if (stored == HashStored::kRevived) revived.push_back(call_.arg(i));
    });
    for (const Slice field : revived) hash.name_field(field);
    hash.report_expired(revived.size());
    if (call_.propagating()) {
      // With KEEPTTL, the removal of the expired fields that were overwritten is propagated first, or a
      // replica would keep their old deadlines.
      if (keep && !revived.empty()) propagate_expiry(hash, revived);
      is_keyword_like(hash.name()) ? propagate_without_hsetex(hash) : propagate_set();
    }
    hash.changed_without_event(fields);
    add_event(hash, "hset");
    if (options_.has(kOptAnyTime)) add_event(hash, "hexpire");
  }

  // Queues an event that names all the command's fields.
  void add_event(HashWriter& hash, const char* event) const {
    hash.add_field_event(event, call_.argv.subspan(static_cast<size_t>(list_.first)), 2);
  }

  // The deadline has passed, so this deletes those of the fields that exist.
  void remove(HashWriter& hash) {
    const auto fields = static_cast<size_t>(call_.argc() - list_.first) / 2;
    ChangedFields removed(call_);
    for (int i = list_.first; i < call_.argc(); i += 2) {
      if (hash.purge_field(call_.arg(i))) removed.add(call_.arg(i));
    }
    call_.ks().stats.expired_fields += fields;
    hash.changed_without_event(removed.count());
    if (removed.count() > 0) removed.propagate_removal();
    // For a missing key, the events are those of a hash that was created and emptied.
    if (!hash.exists()) hash.add_event(kNotifyNew, "new");
    for (const char* event : {"hset", "hexpire", "hexpired"}) add_event(hash, event);
    if (!hash.exists()) hash.add_event(kNotifyGeneric, "del");
  }

  // Propagates HDELs before the command, in batches of the same size as the expiry cycle's.
  void propagate_expiry(const HashWriter& hash, const std::vector<Slice>& fields) {
    for (size_t i = 0; i < fields.size(); i += Keyspace::kMaxFields) {
      std::vector<Slice> argv{"HDEL", call_.arg(1)};
      const size_t end = std::min(fields.size(), i + Keyspace::kMaxFields);
      for (size_t j = i; j < end; j++) argv.push_back(fields[j]);
      call_.propagation().before(call_.db().id(), argv);
    }
    // If the HDELs remove every field, they delete the key on a replica, so its expiry time is set again.
    if (hash.expire_ms() != kNoExpiry) {
      call_.propagation().also({"PEXPIREAT", call_.arg(1), DeadlineDigits(hash.expire_ms()).slice()});
    }
  }

  // Propagates without the conditions, which held here, and with an absolute deadline.
  void propagate_set() {
    note_field_deadline(call_, deadline_);
    if (!options_.has(kOptNx | kOptXx | kOptFnx | kOptFxx | kOptEx | kOptPx | kOptExat)) return;
    const DeadlineDigits digits(deadline_);
    std::vector<Slice> argv{call_.arg(0), call_.arg(1)};
    if (options_.has(kOptKeepTtl)) argv.emplace_back("KEEPTTL");
    if (options_.has(kOptAnyTime)) argv.insert(argv.end(), {"PXAT", digits.slice()});
    for (int i = list_.token; i < call_.argc(); i++) argv.push_back(call_.arg(i));
    call_.propagation().rewrite(argv);
  }

  void propagate_without_hsetex(HashWriter& hash) {
    note_field_deadline(call_, deadline_);
    std::vector<Slice> argv{"HSET", hash.name()};
    argv.insert(argv.end(), call_.argv.begin() + list_.first, call_.argv.end());
    call_.propagation().rewrite(argv);
    for (int i = list_.first; i < call_.argc(); i += 2) {
      HashValue value;
      if (!hash.get_field(call_.arg(i), &value) || value.deadline == kNoExpiry) continue;
      call_.propagation().also(
          {"HPEXPIREAT", hash.name(), DeadlineDigits(value.deadline).slice(), "FIELDS", "1", call_.arg(i)});
    }
  }

  const Call& call_;
  FieldList list_;
  SetOptions options_;
  int64_t deadline_ = kNoExpiry;
};

void hsetex_command(Call& call) {
  if (!rerun_with_options_first(call, 2)) SetWithDeadline(call).run();
}

// ------------------------------------------------------------------ HGETEX

// HGETEX key [EX | PX | EXAT | PXAT time | PERSIST] FIELDS numfields field ...
class GetWithDeadline {
 public:
  explicit GetWithDeadline(const Call& call) : call_(call) {}

  void run() {
    if (!parse()) return;
    HashWriter hash(call_, Lookup::kRead);
    if (!check_type(call_, hash, Type::kHash) || !parse_time(hash.clock())) return;
    call_.reply().array(call_.argc() - list_.first);
    ChangedFields changed(call_);
    const bool redated = action_ == Action::kDate && hash.common_deadline(list_.first) != kNoExpiry;
    if (redated) hash.redate_common(deadline_);
    hash.for_each_field(list_.first, 1, [&](int i, uint64_t known) __attribute__((always_inline)) {
      const Slice field = call_.arg(i);
      HashValue value;
      if (!hash.get_field(field, &value, known)) return call_.reply().null();
      reply_value(call_, value);
      if (redated || change(hash, field, value.deadline)) changed.add(field);
    });
    finish(hash, changed);
  }

 private:
  enum class Action : uint8_t { kNone, kDate, kRemove, kPersist };

  bool parse() {
    if (!find_field_list(call_, 2, &list_)) {
      call_.reply().error(kFieldCountMismatch);
      return false;
    }
    return parse_set_options(call_, OptionsOf::kHgetex, 2, list_.token, &options_) &&
           check_field_count(call_, list_, 1, kFieldCountMismatch);
  }

  bool parse_time(const FieldClock& clock) {
    if (options_.has(kOptPersist)) action_ = Action::kPersist;
    if (!options_.has(kOptAnyTime)) return true;
    const TimeUnit unit = options_.has(kOptEx | kOptExat) ? TimeUnit::kSeconds : TimeUnit::kMilliseconds;
    const int64_t base = options_.has(kOptEx | kOptPx) ? call_.ks().now_ms : 0;
    if (!parse_deadline(call_, options_.time_arg, unit, base, 0, &deadline_)) return false;
    action_ = clock.past(deadline_) ? Action::kRemove : Action::kDate;
    return true;
  }

  // Precondition: the field has just been found, with the deadline `had`.
  bool change(HashWriter& hash, Slice field, int64_t had) {
    switch (action_) {
      case Action::kNone:
        return false;
      case Action::kDate:
        hash.redate_field(field, deadline_);
        return true;
      case Action::kRemove:
        return hash.remove_field(field);
      case Action::kPersist:
        if (had != kNoExpiry) hash.redate_field(field, kNoExpiry);
        return had != kNoExpiry;
    }
    return false;
  }

  void finish(HashWriter& hash, const ChangedFields& changed) {
    const char* event = action_ == Action::kRemove ? "hexpired"
                        : action_ == Action::kDate ? "hexpire"
                                                   : "hpersist";
    changed.declare(hash, event);
    if (changed.count() == 0) return;
    if (action_ == Action::kRemove) call_.ks().stats.expired_fields += changed.count();
    action_ == Action::kRemove ? changed.propagate_removal() : changed.propagate_deadline(deadline_);
  }

  const Call& call_;
  FieldList list_;
  SetOptions options_;
  int64_t deadline_ = kNoExpiry;
  Action action_ = Action::kNone;
};

void hgetex_command(Call& call) { GetWithDeadline(call).run(); }

// ------------------------------------------------------------------ HGETDEL

// HGETDEL key FIELDS numfields field ...
void hgetdel_command(Call& call) {
  FieldList list;
  if (!parse_field_list(call, kFieldCountMismatch, &list)) return;
  HashWriter hash(call);
  if (!check_type(call, hash, Type::kHash)) return;
  call.reply().array(call.argc() - list.first);
  // Servers before Valkey 9.1 and Redis 8 lack this command, so replicas and migration targets are sent HDEL.
  ChangedFields deleted(call,
                        hash.had_deadlines() || call.core.replication.recording() || call.ks().clustered());
  hash.for_each_field(list.first, 1, [&](int i, uint64_t known) {
    reply_field(call, hash.view_or_none(), call.arg(i), hash.clock(), known);
    if (hash.remove_field(call.arg(i), known)) deleted.add(call.arg(i));
  });
  deleted.declare(hash, "hdel");
  if (deleted.count() > 0) deleted.propagate_removal();
}

}  // namespace

void register_hash_extended_commands(HandlerMap& map) {
  map["hsetex"] = hsetex_command;
  map["hgetex"] = hgetex_command;
  map["hgetdel"] = hgetdel_command;
}

}  // namespace kvasir
