#include "state/cluster/migrate.h"

#include <algorithm>

#include "base/math/numbers.h"
#include "commands/cold_keys.h"
#include "commands/found_value.h"
#include "commands/generic/migrate_keys.h"
#include "commands/handlers.h"
#include "persist/aof/aof_object.h"
#include "persist/rdb/dump_payload.h"
#include "persist/rdb/rdb_file.h"
#include "state/core.h"

namespace kvasir {

namespace {

constexpr int64_t kDefaultTimeoutMs = 1000;

struct Options {
  bool copy = false, replace = false;
  std::vector<Slice> auth;  // [user,] password
  int first_key = 3, keys = 1;
  int64_t timeout_ms = kDefaultTimeoutMs, db = 0;
};

// Monitors see a rejected request too, so this does not depend on the other options.
void redact_credentials(const Call& call) {
  for (int i = 6; i < call.argc() && !equals_nocase(call.arg(i), "keys"); i++) {
    int secrets = equals_nocase(call.arg(i), "auth") ? 1 : equals_nocase(call.arg(i), "auth2") ? 2 : 0;
    for (; secrets > 0; secrets--) call.redact(++i);
  }
}

bool parse_options(const Call& call, Options* o) {
  redact_credentials(call);
  for (int i = 6; i < call.argc(); i++) {
    const Slice word = call.arg(i);
    const int more = call.argc() - 1 - i;
    if (equals_nocase(word, "copy")) {
      o->copy = true;
    } else if (equals_nocase(word, "replace")) {
      o->replace = true;
    } else if (equals_nocase(word, "auth") && more >= 1) {
      // An AUTH after AUTH2 replaces only the password.
      if (o->auth.empty()) o->auth.resize(1);
      o->auth.back() = call.arg(++i);
    } else if (equals_nocase(word, "auth2") && more >= 2) {
      o->auth = {call.arg(i + 1), call.arg(i + 2)};
      i += 2;
    } else if (equals_nocase(word, "keys")) {
      if (!call.arg(3).empty()) {
        call.reply().error(
            "ERR When using MIGRATE KEYS option, the key argument must be set to the empty string");
        return false;
      }
      o->first_key = i + 1;
      o->keys = more;
      break;
    } else {
      call.syntax_error();
      return false;
    }
  }
  if (!parse_i64(call.arg(5), &o->timeout_ms) || !parse_i64(call.arg(4), &o->db)) {
    call.not_an_integer();
    return false;
  }
  if (o->timeout_ms <= 0) o->timeout_ms = kDefaultTimeoutMs;
  return true;
}

void append_restore(const Core& core, const Entry& e, bool replace, std::string* commands,
                    BackLength back_length = BackLength::kLong) {
  const Keyspace& ks = core.keyspace;
  std::string payload;
  append_payload(&payload, e, core.settings.rdb_compression, kRdbVersion, back_length);
  AofCommands out(commands);
  out.begin(replace ? 5 : 4);
  out.arg(Slice(ks.clustered() ? "RESTORE-ASKING" : "RESTORE"));
  out.arg(e.key());
  out.arg(e.expire_ms() == kNoExpiry ? 0 : std::max<int64_t>(1, e.expire_ms() - ks.now_ms));
  // Reserves room for the framing too, so that a large payload is not copied a second time.
  commands->reserve(commands->size() + payload.size() + 64);
  out.arg(Slice(payload));
  if (replace) out.arg(Slice("REPLACE"));
}

std::unique_ptr<KeyMigration> prepare_migration(const Call& call, const Options& o) {
  auto migration = std::make_unique<KeyMigration>();
  migration->host = call.arg(1).str();
  if (!parse_i64(call.arg(2), &migration->port)) migration->port = -1;
  migration->target_db = o.db;
  migration->tls = call.core.settings.tls_cluster;
  migration->copy = o.copy;
  migration->timeout_ms = std::min<int64_t>(o.timeout_ms, INT32_MAX);
  for (const Slice word : o.auth) migration->auth.push_back(word.str());
  migration->source_db = call.client.db;
  for (int i = o.first_key; i < o.first_key + o.keys; i++) {
    const Entry* e = call.ks().lookup_read(call.db(), call.key(i));
    if (e == nullptr) continue;
    migration->keys.push_back(call.arg(i).str());
    append_restore(call.core, *e, o.replace, &migration->commands);
  }
  return migration;
}

std::vector<std::string> find_linked_keys(const Keyspace& ks, Database& db,
                                          std::span<const std::string> keys) {
  std::vector<std::string> linked;
  for (const TypeDescriptor& type : kTypeRegistry) {
    if (type.find_linked == nullptr) continue;
    for (std::string& key : type.find_linked(ks, db, keys)) linked.push_back(std::move(key));
  }
  return linked;
}

// A slot that moves key by key must not separate linked keys. False: an error was replied.
bool add_linked_keys(const Call& call, const Options& o, KeyMigration* migration) {
  if (o.copy || !call.ks().clustered()) return true;
  const int slot = call.key(o.first_key).slot;
  if (!call.core.cluster.migrating(slot) && !call.core.cluster.importing(slot)) return true;
  const Client& c = call.client;
  for (std::string& key : find_linked_keys(call.ks(), call.db(), migration->keys)) {
    if (c.user != nullptr && c.user->restricted &&
        !may_access_key(call.core, c.user, call.command, call.argv, c.db, key, kKeyAccess | kKeyDelete)) {
      call.reply().error("NOPERM No permissions to move the other key of a compaction rule");
      return false;
    }
    // REPLACE is only for the named keys: a tool has compared no others.
    append_restore(call.core, *call.db().find(call.ks().ref(call.client.db, key)), false,
                   &migration->commands);
    migration->keys.push_back(std::move(key));
  }
  return true;
}

// Sorted. These stay on this node, even if the target has accepted them.
std::vector<std::string> keys_linked_to_failed(Keyspace& ks, const KeyMigration& migration) {
  if (!ks.clustered() || migration.accepted.empty()) return {};
  std::vector<std::string> failed;
  for (size_t i = 0; i < migration.keys.size(); i++) {
    if (i >= migration.accepted.size() || !migration.accepted[i]) failed.push_back(migration.keys[i]);
  }
  std::vector<std::string> linked = find_linked_keys(ks, ks.db(migration.source_db), failed);
  std::sort(linked.begin(), linked.end());
  return linked;
}

void reply_to_migrate(const Call& call, const std::string& error) {
  error.empty() ? call.reply().ok() : call.reply().error(error);
}

// MIGRATE host port key|"" db timeout [COPY] [REPLACE] [AUTH password | AUTH2 user password] [KEYS key ...]
void migrate_command(Call& call) {
  Core& core = call.core;
  Options o;
  // MIGRATE runs a second time after the transfer, to reply. That run parses the options too, because parsing
  // redacts the passwords in the command log.
  if (!parse_options(call, &o)) return;
  if (call.client.task != nullptr) return reply_to_migrate(call, std::exchange(call.client.task, {})->answer);
  // A client's MIGRATE is postponed while another is in flight, so this error can only come from a MIGRATE in
  // a hand-written AOF.
  if (core.migration != nullptr) return call.reply().error("ERR another MIGRATE is in progress");
  if (!admit_cold_keys(call)) return;

  std::unique_ptr<KeyMigration> migration = prepare_migration(call, o);
  if (migration->keys.empty()) return call.reply().status("NOKEY");
  if (!add_linked_keys(call, o, migration.get())) return;
  core.migrate_transport->start(migration.get());
  if (!migration->done && call.may_block()) {
    migration->locked.insert(migration->keys.begin(), migration->keys.end());
    migration->client_id = call.client.id;
    migration->on_replica = core.is_replica();
    core.migration = std::move(migration);
    return call.start_task();
  }
  core.migrate_transport->wait();
  const std::vector<Slice> del = delete_migrated_keys(call.ks(), *migration);
  if (!del.empty() && call.propagating()) call.propagation().rewrite(std::span<const Slice>(del));
  reply_to_migrate(call, migration->error);
}

}  // namespace

bool append_respelled_restore(Core& core, KeyMigration* migration, size_t index) {
  Keyspace& ks = core.keyspace;
  const Entry* e = ks.db(migration->source_db).find(ks.ref(migration->source_db, migration->keys[index]));
  if (e == nullptr || e->type() == Type::kString) return false;
  // REPLACE is the fifth word of a RESTORE.
  const bool replace = migration->commands.starts_with("*5");
  append_restore(core, *e, replace, &migration->commands, BackLength::kShort);
  return true;
}

std::vector<Slice> delete_migrated_keys(Keyspace& ks, const KeyMigration& migration) {
  if (migration.copy) return {};
  Database& db = ks.db(migration.source_db);
  const std::vector<std::string> kept = keys_linked_to_failed(ks, migration);
  std::vector<Slice> del;
  for (size_t i = 0; i < migration.accepted.size(); i++) {
    const Slice key = migration.keys[i];
    if (!migration.accepted[i] || std::binary_search(kept.begin(), kept.end(), migration.keys[i])) continue;
    if (!KeyWriter(ks, db, ks.ref(db, key), Lookup::kRaw).del(ks.lazyfree_server_del)) continue;
    if (del.empty()) del.emplace_back("DEL");
    del.push_back(key);
  }
  return del;
}

void register_migrate_command(HandlerMap& map) { map["migrate"] = migrate_command; }

}  // namespace kvasir
