// Databases as a whole: DBSIZE, FLUSHALL, FLUSHDB, SWAPDB; and TIME.
#include <span>
#include <string>
#include <vector>

#include "base/system/clock.h"
#include "commands/generic/keys.h"
#include "commands/handlers.h"
#include "keyspace/key_writer.h"
#include "state/core.h"
#include "state/events.h"

namespace kvasir {

namespace {

void dbsize_command(Call& call) { call.reply().integer(static_cast<int64_t>(call.db().size())); }

// Whether the flush would delete the only copy of a slot that is being handed over.
bool has_accepted_data(const Core& core, const Database& db) {
  if (core.keyspace.whole.contains(db.id()))
    return core.accepted_slots.test(static_cast<size_t>(slot_of_whole_database(db.id())));
  for (int slot = db.next_with_dict(0); slot < Database::kSlots; slot = db.next_with_dict(slot + 1)) {
    if (core.accepted_slots.test(static_cast<size_t>(slot)) && !db.slot(slot)->keys.empty()) return true;
  }
  return false;
}

// False: an error was replied.
bool flush(Call& call, int db) {
  bool async = call.core.settings.lazyfree_lazy_user_flush;
  if (call.argc() == 2 && equals_nocase(call.arg(1), "sync")) {
    async = false;
  } else if (call.argc() == 2 && equals_nocase(call.arg(1), "async")) {
    async = true;
  } else if (call.argc() != 1) {
    call.syntax_error();
    return false;
  }
  if (call.core.accepted_slots.any() && !call.is_replay() &&
      (db < 0 || has_accepted_data(call.core, call.db()))) {
    call.reply().error("TRYAGAIN Migrated slots are being handed over to this node");
    return false;
  }
  call.ks().flush(db, async);
  // Propagate even if the database was empty: a replica's may not be.
  call.propagation().force();
  call.reply().ok();
  return true;
}

void flushdb_command(Call& call) { flush(call, call.db().id()); }
void flushall_command(Call& call) {
  // The control plane cancels a running save and, with save points, writes an empty RDB file.
  if (flush(call, -1) && !call.core.is_loading()) call.core.hooks->emit(FlushallEvent{});
}

// The caller owns the entries.
std::vector<Entry*> take_all_keys(Keyspace& ks, Database& db) {
  std::vector<Entry*> entries;
  entries.reserve(db.all_keys());
  std::vector<std::string> names;
  for (int slot = db.next_with_dict(0); slot < Database::kSlots; slot = db.next_with_dict(slot + 1)) {
    for (uint64_t cursor = 0; db.slot(slot) != nullptr && !db.slot(slot)->keys.empty(); names.clear()) {
      cursor = db.slot(slot)->keys.scan(cursor, [&](const Entry* e) { names.push_back(e->key().str()); });
      for (const std::string& name : names) {
        KeyWriter key(ks, db, ks.ref(db, name), Lookup::kRaw);
        if (!key.exists()) continue;
        entries.push_back(key.take());
        key.changed_uncounted();
      }
    }
  }
  return entries;
}

void add_keys(Keyspace& ks, Database& db, std::span<Entry* const> entries) {
  for (Entry* const e : entries) {
    const std::string name = e->key().str();
    KeyWriter key(ks, db, ks.ref(db, name), Lookup::kRaw);
    key.set(e);
    key.changed_uncounted();
  }
}

// The keys change their slots, so they move one by one.
void swap_whole_database(Keyspace& ks, int a, int b) {
  const std::vector<Entry*> of_a = take_all_keys(ks, ks.db(a)), of_b = take_all_keys(ks, ks.db(b));
  ks.swap(a, b);
  add_keys(ks, ks.db(b), of_a);
  add_keys(ks, ks.db(a), of_b);
}

void swapdb_command(Call& call) {
  // A file has this command from the server's time as a standalone one.
  if (call.ks().clustered() && call.execution.origin != Origin::kFile)
    return call.reply().error("ERR SWAPDB is not allowed in cluster mode");
  int a;
  int b;
  if (!parse_int(call, 1, &a, "ERR invalid first DB index")) return;
  if (!parse_int(call, 2, &b, "ERR invalid second DB index")) return;
  const int n = call.ks().databases();
  if (a < 0 || a >= n || b < 0 || b >= n) return call.reply().error(kDatabaseOutOfRange);
  if (call.ks().has_whole_slot(a) || call.ks().has_whole_slot(b)) {
    swap_whole_database(call.ks(), a, b);
  } else {
    call.ks().swap(a, b);
  }
  call.reply().ok();
}

void time_command(Call& call) {
  // The clock is frozen during a script. It runs again once the script is busy, so that a script that waits
  // for it ends.
  const bool is_frozen = call.client.flags.fake && call.core.busy == nullptr;
  const int64_t us = is_frozen ? call.execution.wall_us : call.core.clock.unix_us(wall_us());
  call.reply().array(2);
  call.reply().bulk_integer(us / 1000000);
  call.reply().bulk_integer(us % 1000000);
}

}  // namespace

void register_server_commands(HandlerMap& map) {
  map["dbsize"] = dbsize_command;
  map["flushall"] = flushall_command;
  map["flushdb"] = flushdb_command;
  map["swapdb"] = swapdb_command;
  map["time"] = time_command;
}

}  // namespace kvasir
