// Commands for keys of any type: DEL, EXISTS, TYPE, RENAME, MOVE, COPY and their variants.
#include "commands/generic/keys.h"

#include <limits>
#include <optional>
#include <utility>

#include "base/math/numbers.h"
#include "commands/found_value.h"
#include "commands/handlers.h"
#include "commands/key_batch.h"
#include "commands/replica_needs.h"
#include "commands/slicing.h"
#include "keyspace/value.h"

namespace kvasir {

bool parse_int(const Call& call, int i, int* out, const char* error) {
  int64_t v;
  const bool number = parse_i64(call.arg(i), &v);
  if (number && v >= std::numeric_limits<int>::min() && v <= std::numeric_limits<int>::max()) {
    *out = static_cast<int>(v);
    return true;
  }
  if (error != nullptr) {
    call.reply().error(error);
  } else if (!number) {
    call.not_an_integer();
  } else {
    call.reply().error("ERR value is out of range, value must between -2147483648 and 2147483647");
  }
  return false;
}

bool parse_database(const Call& call, int i, int* out) {
  if (!parse_int(call, i, out)) return false;
  if (*out >= 0 && *out < call.ks().databases()) return true;
  call.reply().error(kDatabaseOutOfRange);
  return false;
}

namespace {

constexpr char kSameObject[] = "ERR source and destination objects are the same";

void delete_keys(Call& call, bool lazy) {
  int64_t deleted = 0;
  for_each_key(call, 1, call.argc(), 1, [&](int, const KeyRef& k) {
    if (write_key(call, k, Lookup::kDelete).del(lazy)) deleted++;
    return true;
  });
  call.reply().integer(deleted);
}

void del_command(Call& call) { delete_keys(call, call.core.settings.lazyfree_lazy_user_del); }
void unlink_command(Call& call) { delete_keys(call, true); }

void count_keys(Call& call, uint32_t flags) {
  int64_t n = 0;
  for_each_key(call, 1, call.argc(), 1, [&](int, const KeyRef& k) {
    if (call.ks().lookup_read(call.db(), k, flags) != nullptr) n++;
    return true;
  });
  call.reply().integer(n);
}

void exists_command(Call& call) { count_keys(call, Keyspace::kNoTouch); }

void touch_command(Call& call) {
  call.ks().no_touch = false;  // an explicit TOUCH overrides CLIENT NO-TOUCH
  count_keys(call, 0);
}

void type_command(Call& call) {
  const Entry* e = call.ks().lookup_read(call.db(), call.key(1), Keyspace::kNoTouch);
  call.reply().status(e == nullptr ? "none" : type_name(e->type()));
}

void randomkey_command(Call& call) {
  const Entry* e = call.ks().random_entry(call.db(), call.core.rng);
  if (e == nullptr) {
    call.reply().null();
  } else {
    call.reply().bulk(e->key());
  }
}

// Reports the change of both keys. Together they count as one change in rdb_changes_since_last_save.
void declare_move(KeyWriter& source, const char* source_event, KeyWriter& target, const char* target_event) {
  source.changed(kNotifyGeneric, source_event);
  source.finish();
  target.changed_uncounted();
  target.add_event(kNotifyGeneric, target_event);
}

void store_moved(const Call& call, Database& db, KeyWriter& target, Entry* e) {
  target.set(call.core.compression == nullptr ? e : call.core.compression->compress_moved(db, e));
}

// Returns the type of the key if it has moved.
std::optional<Type> move_to_new_name(Call& call, bool only_if_new) {
  KeyWriter source = write_key(call, 1);
  if (!source.exists()) {
    call.reply().error(kNoSuchKey);
    return std::nullopt;
  }
  const Type type = source.entry()->type();
  const auto done = [&](bool renamed) {
    only_if_new ? call.reply().integer(renamed ? 1 : 0) : call.reply().ok();
    return renamed ? std::optional(type) : std::nullopt;
  };
  if (call.arg(1) == call.arg(2)) return done(false);
  KeyWriter target = write_key(call, 2);
  if (target.exists()) {
    if (only_if_new) return done(false);
    target.remove(call.ks().lazyfree_server_del);
  }
  Entry* shell = source.take();
  store_moved(call, call.db(), target, shell->rebuild(target.name(), shell->expire_ms()));
  Entry::free_shell(shell);
  declare_move(source, "rename_from", target, "rename_to");
  return done(true);
}

void rename(Call& call, bool only_if_new) {
  const std::optional<Type> type = move_to_new_name(call, only_if_new);
  if (type && descriptor_of(*type).after_rename != nullptr)
    descriptor_of(*type).after_rename(call, call.arg(1), call.arg(2));
}

void rename_command(Call& call) { rename(call, false); }
void renamenx_command(Call& call) { rename(call, true); }

// In a cluster, a key would change its slot. A file has such commands from the server's time as a standalone
// one. True: an error was replied.
bool refuse_other_whole_database(const Call& call, int to) {
  const int from = call.client.db;
  if (from == to || call.execution.origin == Origin::kFile) return false;
  if (!call.ks().has_whole_slot(from) && !call.ks().has_whole_slot(to)) return false;
  call.reply().error("ERR Keys cannot be moved or copied into or out of a whole database in cluster mode");
  return true;
}

// MOVE key db [REPLACE]
void move_command(Call& call) {
  const bool replace = call.argc() > 3;
  if (replace && (call.argc() > 4 || !equals_nocase(call.arg(3), "replace"))) return call.syntax_error();
  Keyspace& ks = call.ks();
  Database& from = call.db();
  int id;
  if (!parse_database(call, 2, &id) || refuse_other_whole_database(call, id)) return;
  Database& to = ks.db(id);
  if (&from == &to) return call.reply().error(kSameObject);
  const KeyRef k = call.key(1);
  KeyWriter source(ks, from, k);
  if (!source.exists()) return call.reply().integer(0);
  KeyWriter target(ks, to, KeyRef(k.key, k.hash, ks.slot_of(id, k.key)));
  if (target.exists() && !replace) return call.reply().integer(0);
  if (replace && call.propagating()) {
    // Valkey 9.1 has no MOVE ... REPLACE, so the target's deletion is propagated as a separate command.
    if (target.exists()) call.propagation().before(id, {ks.lazyfree_server_del ? "UNLINK" : "DEL", k.key});
    call.propagation().rewrite({"MOVE", k.key, call.arg(2)});
  }
  if (target.exists()) target.remove(ks.lazyfree_server_del);
  store_moved(call, to, target, source.take());
  declare_move(source, "move_from", target, "move_to");
  call.reply().integer(1);
}

void copy_command(Call& call) {
  Keyspace& ks = call.ks();
  Database& from = call.db();
  int id = from.id();
  bool replace = false;
  for (int i = 3; i < call.argc(); i++) {
    if (equals_nocase(call.arg(i), "replace")) {
      replace = true;
    } else if (equals_nocase(call.arg(i), "db") && i + 1 < call.argc()) {
      if (!parse_database(call, ++i, &id)) return;
    } else {
      return call.syntax_error();
    }
  }
  if (refuse_other_whole_database(call, id)) return;
  Database& to = ks.db(id);
  const KeyRef source = call.key(1);
  const KeyRef target = ks.ref(to, call.arg(2));
  if (&from == &to && source.key == target.key) return call.reply().error(kSameObject);
  const Entry* e = ks.lookup_read(from, source);
  if (e == nullptr) return call.reply().integer(0);
  KeyWriter key(ks, to, target);
  if (key.exists() && !replace) return call.reply().integer(0);
  // Do not copy in time slices (commands/slicing.h) if clients are blocked on the target key: those clients
  // would be postponed and lose their order.
  const auto make_empty = descriptor_of(e->type()).make_empty;
  const bool awaited = call.core.waiting.clients() > 0 &&
                       call.core.waiting.next_in_queue({id, target.key.str()}, 0) != nullptr;
  const Slicing how = make_empty == nullptr || awaited ? Slicing::kWhole : plan_whole_value(call, *e);
  if (how == Slicing::kQueued) return;
  note_needs(call, descriptor_of(e->type()).copy_needs);
  Entry* copy = how == Slicing::kWhole
                    ? value_duplicate(*e, target.key, e->expire_ms())
                    : Entry::make_collection(target.key, e->type(), make_empty(), e->expire_ms());
  if (key.exists()) key.remove(ks.lazyfree_server_del);
  key.set(copy);
  if (how == Slicing::kWhole) {
    call.reply().integer(1);
  } else {
    const auto fill = [e](Collection& c, Reply& reply) {
      const CollectionOps& ops = *value_ops(e->type());
      ops.destroy(std::exchange(c, ops.duplicate(e->collection())));
      reply.integer(1);
    };
    edit_in_slices(call, key, fill, e);
  }
  key.changed(kNotifyGeneric, "copy_to");
}

}  // namespace

void register_key_commands(HandlerMap& map) {
  map["del"] = del_command;
  map["unlink"] = unlink_command;
  map["exists"] = exists_command;
  map["touch"] = touch_command;
  map["type"] = type_command;
  map["randomkey"] = randomkey_command;
  map["rename"] = rename_command;
  map["renamenx"] = renamenx_command;
  map["move"] = move_command;
  map["copy"] = copy_command;
  register_key_expire_commands(map);
  register_key_scan_commands(map);
  register_key_object_commands(map);
}

}  // namespace kvasir
