// Strings: GET, SET and their variants, and the substring commands.
#include <cstring>
#include <limits>
#include <vector>

#include "base/math/numbers.h"
#include "commands/cold_keys.h"
#include "commands/expire_args.h"
#include "commands/key_batch.h"
#include "datatypes/string/descriptor.h"
#include "datatypes/string/string_condition.h"
#include "datatypes/string/string_value.h"
#include "state/core.h"

namespace kvasir {

namespace {

// The decimal text of a deadline in milliseconds, for rewritten commands.
struct Digits {
  explicit Digits(int64_t v) : size(format_i64(text, v)) {}
  [[nodiscard]] Slice slice() const { return {text, size}; }
  char text[kInt64Chars];
  size_t size;
};

// ------------------------------------------------------------------ reading

[[gnu::flatten]] void get_command(Call& call) { reply_value_of(call, call.key(1)); }

[[gnu::flatten]] void mget_command(Call& call) {
  if (!admit_cold_keys(call)) return;
  Keyspace& ks = call.ks();
  Database& db = call.db();
  call.reply().array(call.argc() - 1);
  for_each_key(call, 1, call.argc(), 1, [&](int, const KeyRef& k) {
    const Entry* e = ks.lookup_read(db, k);
    if (e == nullptr || e->type() != Type::kString) {
      call.reply().null();
    } else {
      reply_string(call, e);
    }
    return true;
  });
}

void strlen_command(Call& call) {
  const Entry* e = call.ks().lookup_read(call.db(), call.key(1));
  if (e != nullptr && e->type() != Type::kString) return call.wrong_type();
  call.reply().integer(e == nullptr ? 0 : static_cast<int64_t>(e->string_size()));
}

// GETRANGE and SUBSTR.
void getrange_command(Call& call) {
  int64_t start, end;
  if (!parse_i64(call.arg(2), &start) || !parse_i64(call.arg(3), &end)) return call.not_an_integer();
  const Entry* e = call.ks().lookup_read(call.db(), call.key(1));
  if (e != nullptr && e->type() != Type::kString) return call.wrong_type();
  if (e == nullptr) return call.reply().bulk(Slice("", 0));
  const auto size = static_cast<int64_t>(e->string_size());
  const bool reversed = start < 0 && end < 0 && start > end;
  if (start < 0) start = start + size < 0 ? 0 : start + size;
  if (end < 0) end = end + size < 0 ? 0 : end + size;
  if (end >= size) end = size - 1;
  if (reversed || start > end) {
    call.reply().bulk(Slice("", 0));
    return;
  }
  const auto length = static_cast<size_t>(end - start + 1);
  if (e->is_cold_or_compressed()) [[unlikely]]
    return reply_part_of_slow_string(call, *e, static_cast<size_t>(start), length);
  const PlainString value(*e);
  const Slice part(value.bytes().data + start, length);
  if (value.buffer() != nullptr) {
    call.reply().bulk(value.buffer(), part);
  } else {
    call.reply().bulk(part);
  }
}

// ------------------------------------------------------------------ SET

// How the outcome is reported: OK or null, or 1 or 0.
enum class SetReply : uint8_t { kStatus, kInteger };

void reply_set(const Call& call, SetReply kind, bool done) {
  if (kind == SetReply::kInteger) {
    call.reply().integer(done ? 1 : 0);
  } else if (done) {
    call.reply().ok();
  } else {
    call.reply().null();
  }
}

// Propagates SET k v … GET without the GET option, which may occur several times.
void propagate_without_get(const Call& call, const SetOptions& options) {
  std::vector<Slice> argv;
  argv.reserve(call.argv.size());
  for (int i = 0; i < call.argc(); i++) {
    if (i >= 3 && i != options.compare_arg && equals_nocase(call.arg(i), "GET")) continue;
    argv.push_back(call.arg(i));
  }
  call.propagation().rewrite(argv);
}

void propagate_set_with_deadline(const Call& call, int value_arg, int64_t deadline_ms) {
  // Keep the client's spelling of the command name if only the time option changes.
  const bool same_shape = value_arg == 2 && call.argc() == 5;
  call.propagation().rewrite({same_shape ? call.arg(0) : Slice("SET"), call.arg(1), call.arg(value_arg),
                              "PXAT", Digits(deadline_ms).slice()},
                             4);
}

// SET with options, SETNX, SETEX and PSETEX. `deadline_ms` is the one that the options or arguments ask for.
void set_generic(Call& call, int value_arg, const SetOptions& options, int64_t deadline_ms, SetReply kind) {
  const KeyRef k = call.key(1);
  const bool get = options.has(kOptGet);
  if (get) {
    const Entry* old = call.ks().lookup_read(call.db(), k);
    if (old != nullptr && old->type() != Type::kString) return call.wrong_type();
  }

  KeyWriter key = write_key(call, k, options.has(kOptNx) ? Lookup::kWrite : Lookup::kOverwrite);
  const bool found = key.exists();
  bool set = !options.has(found ? kOptNx : kOptXx);
  if (set && options.has(kOptAnyComparison) && !compare_string(call, key.entry(), options, &set)) return;
  if (get) found ? reply_string(call, key.entry()) : call.reply().null();
  if (!set) {
    if (!get) reply_set(call, kind, false);
    return;
  }

  const bool expires = deadline_ms != kNoExpiry;
  if (expires && deadline_is_past(call, deadline_ms)) {
    if (found) delete_past_deadline(call, key);
    if (!get) call.reply().ok();
    return;
  }
  if (options.has(kOptKeepTtl)) deadline_ms = key.expire_ms();
  store_string(call, key, value_arg, deadline_ms);
  key.changed(kNotifyString, "set");
  if (expires) key.add_event(kNotifyGeneric, "expire");
  key.finish();
  if (!get) reply_set(call, kind, true);
  if (!call.propagating()) return;
  if (options.has(kOptIfne | kOptIfdeq | kOptIfdne) ||
      (options.has(kOptAnyComparison) && call.core.replication.recording())) {
    // Valkey 9.1 has only IFEQ, and older replicas lack that too, so the result is propagated as a plain SET.
    propagate_string(call, k.key, call.arg(value_arg), deadline_ms);
  } else if (expires) {
    if (!options.has(kOptPxat)) propagate_set_with_deadline(call, value_arg, deadline_ms);
  } else if (get) {
    propagate_without_get(call, options);
  }
}

[[gnu::always_inline]] inline void overwrite_string(const Call& call, const KeyRef& k, int value_arg) {
  KeyWriter key = write_key(call, k, Lookup::kReplace);
  store_string(call, key, value_arg);
  key.changed(kNotifyString, "set");
}

// set_generic() for a deadline without a condition, which is how a cache is filled.
void set_until(Call& call, int value_arg, const SetOptions& options, int64_t deadline_ms) {
  if (deadline_is_past(call, deadline_ms))
    return set_generic(call, value_arg, options, deadline_ms, SetReply::kStatus);
  KeyWriter key = write_key(call, call.key(1), Lookup::kReplace);
  store_string(call, key, value_arg, deadline_ms);
  key.changed(kNotifyString, "set");
  key.add_event(kNotifyGeneric, "expire");
  key.finish();
  call.reply().ok();
  if (call.propagating() && !options.has(kOptPxat)) propagate_set_with_deadline(call, value_arg, deadline_ms);
}

[[gnu::noinline]] void set_with_options(Call& call) {
  SetOptions options;
  int64_t deadline_ms;
  if (!parse_set_options(call, OptionsOf::kSet, 3, call.argc(), &options)) return;
  if (!parse_deadline(call, options, &deadline_ms)) return;
  if ((options.flags & ~kOptAnyTime) == 0) return set_until(call, 2, options, deadline_ms);
  set_generic(call, 2, options, deadline_ms, SetReply::kStatus);
}

void set_command(Call& call) {
  if (call.argc() > 3) return set_with_options(call);
  overwrite_string(call, call.key(1), 2);
  call.reply().ok();
}

void setnx_command(Call& call) {
  SetOptions options;
  options.flags = kOptNx;
  set_generic(call, 2, options, kNoExpiry, SetReply::kInteger);
}

void set_for_time(Call& call, TimeUnit unit) {
  int64_t deadline_ms;
  if (!parse_deadline(call, 2, unit, call.ks().now_ms, 1, &deadline_ms)) return;
  set_until(call, 3, {}, deadline_ms);
}

void setex_command(Call& call) { set_for_time(call, TimeUnit::kSeconds); }
void psetex_command(Call& call) { set_for_time(call, TimeUnit::kMilliseconds); }

void getset_command(Call& call) {
  const KeyRef k = call.key(1);
  if (!reply_value_of(call, k)) return;
  overwrite_string(call, k, 2);
  if (call.propagating()) call.propagation().rewrite({"SET", k.key, call.arg(2)});
}

// ------------------------------------------------------------------ reading and changing

void getex_command(Call& call) {
  SetOptions options;
  int64_t deadline_ms;
  if (!parse_set_options(call, OptionsOf::kGetex, 2, call.argc(), &options)) return;
  if (!parse_deadline(call, options, &deadline_ms)) return;

  const KeyRef k = call.key(1);
  const Entry* e = call.ks().lookup_read(call.db(), k);
  if (e == nullptr) {
    call.reply().null();
    return;
  }
  if (e->type() != Type::kString) return call.wrong_type();
  reply_string(call, e);

  if (deadline_ms == kNoExpiry && (!options.has(kOptPersist) || e->expire_ms() == kNoExpiry)) return;
  KeyWriter key = write_key(call, k, Lookup::kRaw);
  // A relative time never counts as past, even if deadline_is_past() would say so.
  if (options.has(kOptPxat | kOptExat) && deadline_is_past(call, deadline_ms))
    return delete_past_deadline(call, key);
  key.set_expire(deadline_ms);
  key.changed(kNotifyGeneric, deadline_ms == kNoExpiry ? "persist" : "expire");
  if (!call.propagating()) return;
  if (deadline_ms == kNoExpiry) return call.propagation().rewrite({"PERSIST", k.key});
  call.propagation().rewrite({"PEXPIREAT", k.key, Digits(deadline_ms).slice()});
}

void getdel_command(Call& call) {
  KeyWriter key = write_key(call, 1, Lookup::kRead);
  if (!key.exists()) return call.reply().null();
  if (!check_type(call, key, Type::kString)) return;
  reply_string(call, key.entry());
  delete_key(call, key);
}

// ------------------------------------------------------------------ many keys

void store_pairs(const Call& call) {
  for_each_key(call, 1, call.argc(), 2, [&](int arg, const KeyRef& k) {
    overwrite_string(call, k, arg + 1);
    return true;
  });
}

bool check_pairs(const Call& call) {
  if (call.argc() % 2 == 1) return true;
  call.reply().errorf("ERR wrong number of arguments for '%s' command", call.command.fullname.c_str());
  return false;
}

void mset_command(Call& call) {
  if (!check_pairs(call)) return;
  store_pairs(call);
  call.reply().ok();
}

void msetnx_command(Call& call) {
  if (!check_pairs(call)) return;
  const bool none_exists = for_each_key(call, 1, call.argc(), 2,
                                        [&](int, const KeyRef& k) { return !write_key(call, k).exists(); });
  if (none_exists) store_pairs(call);
  call.reply().integer(none_exists ? 1 : 0);
}

void msetex_command(Call& call) {
  int64_t keys;
  if (!parse_i64(call.arg(1), &keys) || keys < 1 || keys > std::numeric_limits<int>::max()) {
    call.reply().error("ERR invalid numkeys value or out of range");
    return;
  }
  if (keys > (call.argc() - 2) / 2) return call.syntax_error();
  const int end = 2 + static_cast<int>(keys) * 2;
  SetOptions options;
  int64_t deadline_ms;
  if (!parse_set_options(call, OptionsOf::kMsetex, end, call.argc(), &options)) return;
  if (!parse_deadline(call, options, &deadline_ms)) return;

  if (options.has(kOptNx | kOptXx)) {
    const bool wanted = options.has(kOptXx);
    const bool go = for_each_key(call, 2, end, 2,
                                 [&](int, const KeyRef& k) { return write_key(call, k).exists() == wanted; });
    if (!go) {
      call.reply().integer(0);
      return;
    }
  }
  const bool expires = deadline_ms != kNoExpiry;
  const bool keep = options.has(kOptKeepTtl);
  // A deadline in the past is stored too, and takes effect at the next lookup.
  for_each_key(call, 2, end, 2, [&](int arg, const KeyRef& k) {
    KeyWriter key = write_key(call, k, Lookup::kReplace);
    store_string(call, key, arg + 1, keep ? key.expire_ms() : deadline_ms);
    key.changed(kNotifyString, "set");
    if (expires) key.add_event(kNotifyGeneric, "expire");
    return true;
  });
  if (expires && !options.has(kOptPxat) && call.propagating()) {
    const Digits digits(deadline_ms);
    std::vector<Slice> argv(call.argv.begin(), call.argv.end());
    // Rewrites every occurrence of the time option, because it may be repeated and a replica rejects a mix of
    // units.
    const Slice unit = call.arg(options.time_arg - 1);
    for (auto it = argv.begin() + end; it != argv.end(); ++it) {
      if (!equals_nocase(*it, unit)) continue;
      *it = "PXAT";
      *++it = digits.slice();
    }
    call.propagation().rewrite(argv);
  }
  call.reply().integer(1);
}

// ------------------------------------------------------------------ parts of a string

void append_command(Call& call) {
  const Slice tail = call.arg(2);
  size_t size = tail.size;
  KeyWriter key = write_key(call, 1);
  if (!key.exists()) {
    store_string(call, key, 2);
  } else {
    if (!check_type(call, key, Type::kString)) return;
    const size_t old_size = key.entry()->string_size();
    if (!check_string_size(call, static_cast<int64_t>(old_size), tail.size)) return;
    size += old_size;
    StringEditor(key, size).write(old_size, tail);
  }
  key.changed(kNotifyString, "append");
  call.reply().integer(static_cast<int64_t>(size));
}

void setrange_command(Call& call) {
  int64_t offset;
  if (!parse_i64(call.arg(2), &offset)) return call.not_an_integer();
  if (offset < 0) {
    call.reply().error("ERR offset is out of range");
    return;
  }
  const Slice part = call.arg(3);
  KeyWriter key = write_key(call, 1);
  if (!check_type(call, key, Type::kString)) return;
  const size_t old_size = key.exists() ? key.entry()->string_size() : 0;
  if (part.empty()) {
    call.reply().integer(static_cast<int64_t>(old_size));
    return;
  }
  if (!check_string_size(call, offset, part.size)) return;
  const auto start = static_cast<size_t>(offset);
  const size_t size = std::max(old_size, start + part.size);
  if (!check_padding_room(call, key, size)) return;
  const StringEditor string(key, size);
  string.fill_zero(old_size, start);
  string.write(start, part);
  key.changed(kNotifyString, "setrange");
  call.reply().integer(static_cast<int64_t>(size));
}

}  // namespace

void register_string_commands(HandlerMap& map) {
  map["append"] = append_command;
  map["get"] = get_command;
  map["getdel"] = getdel_command;
  map["getex"] = getex_command;
  map["getrange"] = getrange_command;
  map["getset"] = getset_command;
  map["mget"] = mget_command;
  map["mset"] = mset_command;
  map["msetex"] = msetex_command;
  map["msetnx"] = msetnx_command;
  map["psetex"] = psetex_command;
  map["set"] = set_command;
  map["setex"] = setex_command;
  map["setnx"] = setnx_command;
  map["setrange"] = setrange_command;
  map["strlen"] = strlen_command;
  map["substr"] = getrange_command;
}

}  // namespace kvasir
