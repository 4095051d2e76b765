// The commands that create, change, list and drop indexes and aliases.
#include "commands/propagation_batch.h"
#include "keyspace/key_writer.h"
#include "search/commands/coordinator.h"

namespace kvasir::search {

namespace {

constexpr uint64_t kDefinitionSliceUs = 1000;

void reply_defined(const Call& call) {
  call.ks().count_definition_change();
  call.reply().ok();
}

// A small database is indexed before the reply. In a large one, indexes that are created together share a
// scan.
void start_indexing(const Call& call, LiveIndex& index) {
  constexpr size_t kSmallDatabaseKeys = 4096;
  if (!call.core.is_loading() && call.db().all_keys() <= kSmallDatabaseKeys)
    index.catch_up(mono_us() + kDefinitionSliceUs);
}

void create_command(Call& call) {
  const auto approve = [&](const Schema& schema) { require_access(call, schema); };
  start_indexing(call, call.core.search->create(call.client.db, call.argv, approve));
  reply_defined(call);
}

void alter_command(Call& call) {
  LiveIndex& index = open_index(call, 1, kUnknownIndex);
  call.core.search->alter(index, call.argv);
  start_indexing(call, index);
  reply_defined(call);
}

// Deletes the keys of the index, and propagates that. If the client can wait, it deletes only some, and
// returns false if there are more: the command then runs again in the next turn.
bool delete_documents(const Call& call, LiveIndex& index) {
  Keyspace& ks = call.ks();
  Catalog& catalog = *call.core.search;
  const bool lazy = call.core.settings.lazyfree_lazy_user_del;
  PropagationBatch deleted(call, {lazy ? "UNLINK" : "DEL"});
  catalog.complete_readers(index);
  if (!make_current(call, index)) return false;
  const uint64_t until_us = may_wait(call) ? mono_us() + kDefinitionSliceUs : UINT64_MAX;
  const IdTable<Document>& documents = index.index().documents();
  Id id = documents.next(0);
  while (id != kNoId) {
    const std::string key = documents[id]->key().str();
    KeyWriter(ks, call.db(), ks.ref(call.client.db, key), Lookup::kRaw).del(lazy);
    if (call.propagating()) deleted.add({key});
    id = documents.next(size_t{id} + 1);
    if (mono_us() >= until_us) break;
  }
  deleted.flush();
  if (id != kNoId) catalog.wait(call.client, index, Work::kUnlimited);
  return id == kNoId;
}

bool drops_documents(const Call& call) {
  Arguments args(call.argv.subspan(2));
  const bool with_documents = !args.accept("_FORCEKEEPDOCS") && args.accept("DD");
  if (!args.done()) args.fail_unknown();
  return with_documents;
}

struct DropProgress {
  uint64_t index_serial;
};

void drop_command(Call& call) {
  LiveIndex& index = open_index(call, 1, kUnknownIndexToDrop);
  if (drops_documents(call)) {
    require_access(call, index.schema(), KeyPermission::kRead | KeyPermission::kWrite);
    // Between two steps, SWAPDB or a change of definitions can give the name to another index.
    const auto* const progress = call.client.resumable.find<DropProgress>();
    if (progress != nullptr && progress->index_serial != index.serial) fail(kIndexChangedError);
    if (!delete_documents(call, index)) return call.client.resumable.keep(DropProgress{index.serial});
    call.propagation().also({"FT.DROPINDEX", index.name});
  }
  call.core.search->drop(index);
  reply_defined(call);
}

void list_command(Call& call) {
  if (!has_cluster_definitions(call)) return;
  const Catalog::Indexes& indexes = call.core.search->indexes(call.client.db);
  is_glide(call) ? call.reply().array(std::ssize(indexes)) : call.reply().set(std::ssize(indexes));
  for (const auto& [name, index] : indexes) write_name(call.reply(), name);
}

void update_alias_command(Call& call) {
  Catalog& catalog = *call.core.search;
  LiveIndex& index = open_index(call, 2, "Unknown index name (or name is an alias itself)");
  if (Slice(index.name) != call.arg(2)) fail("Unknown index name (or name is an alias itself)");
  if (const LiveIndex* previous = catalog.find_alias(call.client.db, call.arg(1)))
    require_access(call, previous->schema());
  catalog.set_alias(index, call.arg(1));
  reply_defined(call);
}

void add_alias_command(Call& call) {
  if (call.core.search->find_alias(call.client.db, call.arg(1)) != nullptr) fail("Alias already exists");
  update_alias_command(call);
}

void delete_alias_command(Call& call) {
  const LiveIndex* index = call.core.search->find_alias(call.client.db, call.arg(1));
  if (index == nullptr) fail("Alias does not exist");
  require_access(call, index->schema());
  call.core.search->remove_alias(call.client.db, call.arg(1));
  reply_defined(call);
}

// Redis sends its replicas and its AOF forms that do nothing if their effect is there already.
template <Handler F, bool (*IsNeeded)(const Call&)>
void if_needed(Call& call) {
  IsNeeded(call) ? F(call) : call.reply().ok();
}

bool has_name(const Call& call) { return call.core.search->find(call.client.db, call.arg(1)) != nullptr; }
bool lacks_name(const Call& call) { return !has_name(call); }
// The first field of FT.ALTER index SCHEMA ADD source [AS name] ...
bool lacks_new_field(const Call& call) {
  const bool renamed = call.argc() > 6 && equals_nocase(call.arg(5), "AS");
  return open_index(call, 1, kUnknownIndex).schema().find(call.arg(renamed ? 6 : 4)) == kNoField;
}

enum class Change : uint8_t { kCreate, kAlter, kDrop, kSetAlias, kDeleteAlias };

struct DefinitionCommand {
  const char* name;
  Change change;
  Handler handler;
};

constexpr DefinitionCommand kDefinitionCommands[] = {
    {"ft._aliasaddifnx", Change::kSetAlias, if_needed<add_alias_command, lacks_name>},
    {"ft._aliasdelifx", Change::kDeleteAlias, if_needed<delete_alias_command, has_name>},
    {"ft._alterifnx", Change::kAlter, if_needed<alter_command, lacks_new_field>},
    {"ft._createifnx", Change::kCreate, if_needed<create_command, lacks_name>},
    {"ft._dropindexifx", Change::kDrop, if_needed<drop_command, has_name>},
    {"ft.aliasadd", Change::kSetAlias, add_alias_command},
    {"ft.aliasdel", Change::kDeleteAlias, delete_alias_command},
    {"ft.aliasupdate", Change::kSetAlias, update_alias_command},
    {"ft.alter", Change::kAlter, alter_command},
    {"ft.create", Change::kCreate, create_command},
    {"ft.dropindex", Change::kDrop, drop_command},
};

const DefinitionCommand* find_definition(Slice name) {
  for (const DefinitionCommand& command : kDefinitionCommands) {
    if (name == command.name) return &command;
  }
  return nullptr;
}

const DefinitionCommand& definition_named(Slice name) {
  const DefinitionCommand* const command = find_definition(name);
  if (command == nullptr) fail("ERR Unknown definition command");
  return *command;
}

// The shards run the command as another user, so this makes the checks of its handler beforehand.
void authorize_change(const Call& call, Change change, bool deletes_documents) {
  if (change == Change::kCreate) {
    require_definition_size(call.argv);
    return require_access(call, Schema(Arguments(call.argv.subspan(2))));
  }
  const uint8_t access =
      deletes_documents ? KeyPermission::kRead | KeyPermission::kWrite : KeyPermission::kRead;
  for (const Slice name : call.argv.subspan(1, change == Change::kSetAlias ? 2 : 1)) {
    if (const LiveIndex* index = call.core.search->find(call.client.db, name))
      require_access(call, index->schema(), access);
  }
}

void definition_command(Call& call) {
  const DefinitionCommand& command = definition_named(call.command.fullname);
  if (!is_distributed(call)) return command.handler(call);
  const bool drops = command.change == Change::kDrop, deletes_documents = drops && drops_documents(call);
  change_cluster_definitions(call, drops ? call.argv.first(2) : call.argv, deletes_documents,
                             [&] { authorize_change(call, command.change, deletes_documents); });
}

}  // namespace

Handler definition_handler(std::span<const Slice> argv) {
  const DefinitionCommand& command = definition_named(argv.front());
  const Change change = command.change;
  // A shard does not delete documents: its slots may be moving.
  const bool fits = change == Change::kCreate  ? argv.size() >= 3
                    : change == Change::kAlter ? argv.size() >= 6
                                               : argv.size() == (change == Change::kSetAlias ? 3U : 2U);
  if (!fits) fail("ERR wrong number of arguments for '" + argv.front().str() + "' command");
  return command.handler;
}

std::optional<std::vector<const LiveIndex*>> indexes_changed_by(const Catalog& catalog, Slice name,
                                                                std::span<const Slice> argv) {
  if (name.view().starts_with("function|")) return std::vector<const LiveIndex*>();
  // FT._SHARDWRITE DECIDE | APPLY version counter command ...
  if (name == "ft._shardwrite" && argv.size() > 5) {
    argv = argv.subspan(4);
    name = argv.front();
  }
  const DefinitionCommand* const command = find_definition(name);
  if (command == nullptr) return std::nullopt;
  const bool changes_index = command->change == Change::kAlter || command->change == Change::kDrop;
  return changes_index ? catalog.named(argv[1]) : std::vector<const LiveIndex*>();
}

void register_definition_commands(HandlerMap& map) {
  map["ft._list"] = guarded<list_command>;
  for (const DefinitionCommand& command : kDefinitionCommands)
    map[command.name] = guarded<definition_command>;
}

}  // namespace kvasir::search
