// FT._SHARDREAD and FT._SHARDWRITE, which the nodes of a cluster send each other. docs/internals/search.md
// has the protocol.
#include "search/commands/command.h"
#include "search/commands/query_command.h"
#include "search/index/definitions.h"
#include "search/query/hits.h"

namespace kvasir::search {

namespace {

// FT.DROPINDEX DD deletes this many documents of a shard at a time.
constexpr size_t kListedKeys = 1000;
// The keys of migrating slots are listed in one piece up to this number. More are found in the index.
constexpr size_t kMaxKeysOfOpenSlots = 10000;

// The requested slots that this node answers for, at one instant.
struct Coverage {
  Scope scope;
  std::vector<int> bounds;  // the first and the last slot of each range
  // The slots that are moving key by key, each with the endpoint of its target.
  std::map<unsigned, std::string> open;

  void add(int slot) {
    scope.slots.set(static_cast<size_t>(slot));
    if (bounds.empty() || bounds.back() != slot - 1) bounds.insert(bounds.end(), 2, slot);
    bounds.back() = slot;
  }
  [[nodiscard]] bool has_all_keys(const Database& db) const {
    if (db.size() != db.all_keys() || !scope.excluded_keys.empty()) return false;
    int gap = 0;
    for (size_t i = 0; gap < Database::kSlots; i += 2) {
      const int taken = db.next_slot(KeyIndex::kAll, gap);
      if (taken < 0) break;
      if (i == bounds.size() || taken < bounds[i]) return false;
      gap = bounds[i + 1] + 1;
    }
    return true;
  }
};

// kRest: the request is for the keys that have left the source of an open slot.
enum class SlotClaim : uint8_t { kOwned, kRest };

Coverage cover(const Call& call, Slice ranges, SlotClaim claim) {
  const ClusterMap& map = call.core.cluster;
  if (!map.up() && !call.core.settings.cluster_allow_reads_when_down) fail("CLUSTERDOWN The cluster is down");
  Coverage coverage;
  if (!map.primary() || call.core.is_replica()) return coverage;
  const Database& db = call.db();
  int slot = 0;
  for (RecordReader in(ranges); !in.done();) {
    const auto first = static_cast<int>(in.number(kSlotCount - 1));
    const auto last = static_cast<int>(in.number(kSlotCount - 1));
    if (!in.valid() || first < slot || last < first) fail("ERR Invalid slot ranges");
    for (slot = first; slot <= last; slot++) {
      const bool is_ours = map.in_shard(slot), is_open = !map.served(slot) && is_ours && map.migrating(slot);
      const bool answers = claim == SlotClaim::kOwned ? is_ours : is_ours ? !is_open : map.importing(slot);
      if (!answers || db.hidden(slot)) continue;
      coverage.add(slot);
      if (is_open) coverage.open.emplace(slot, map.endpoints(map.target(slot)).plain);
    }
  }
  return coverage;
}

// For each open slot, its documents as strings of persist/rdb/search_record.h.
using KeysBySlot = std::map<unsigned, std::string>;

bool has_document(const Index& index, const Overlay* overlay, Slice key) {
  const Document* const document = index.find(key);
  if (overlay == nullptr) return document != nullptr;
  return (document != nullptr && !overlay->replaces(document->id)) || overlay->index().find(key) != nullptr;
}

std::optional<KeysBySlot> list_small_slots(const Coverage& coverage, const Database& db,
                                           const LiveIndex& live) {
  const std::shared_ptr<const Overlay> overlay = live.current_overlay();
  KeysBySlot keys;
  size_t count = 0;
  for (const auto& [slot, target] : coverage.open) {
    const SlotDict* const dict = db.slot(static_cast<int>(slot));
    if (dict == nullptr) continue;
    count += dict->keys.size();
    if (count > kMaxKeysOfOpenSlots) return std::nullopt;
    std::string& list = keys[slot];
    uint64_t cursor = 0;
    do {
      cursor = dict->keys.scan(cursor, [&](const Entry* e) {
        if (has_document(live.index(), overlay.get(), e->key())) put_string(e->key(), &list);
      });
    } while (cursor != 0);
  }
  return keys;
}

KeysBySlot list_open_slots(const Coverage& coverage, const KeyView& view, Work& work) {
  KeysBySlot keys;
  const auto add = [&](const IdTable<Document>& documents, const Overlay* overlay) {
    for (Id id = documents.next(0); id != kNoId; id = documents.next(size_t{id} + 1)) {
      work.spend(Work::kLookupSteps);
      if (overlay != nullptr && overlay->replaces(id)) continue;
      const Slice key = documents[id]->key();
      if (const unsigned slot = hash_slot(key); coverage.open.contains(slot)) put_string(key, &keys[slot]);
    }
  };
  add(view.index().documents(), view.overlay());
  if (view.overlay() != nullptr) add(view.overlay()->index().documents(), nullptr);
  return keys;
}

void write_share(Reply& reply, const Coverage& coverage, KeysBySlot keys, Slice content) {
  reply.array(3);
  reply.array(std::ssize(coverage.bounds));
  for (const int slot : coverage.bounds) reply.integer(slot);
  reply.array(std::ssize(coverage.open));
  for (const auto& [slot, target] : coverage.open) {
    reply.array(3);
    reply.integer(slot);
    reply.bulk(target);
    reply.bulk(keys[slot]);
  }
  reply.bulk(content);
}

// Whether documents are left out, and then some of the others.
void write_some_keys(const KeyView& view, const Scope* scope, Work& work, PartWriter& out) {
  Query all;
  all.filter = Clause(Clause::Kind::kAll);
  const Hits hits(all, view, work, kListedKeys, scope);
  out.number(hits.total() > kListedKeys ? 1 : 0);
  Arena arena;
  for (const Id id : std::span(hits.ids()).first(std::min(kListedKeys, hits.total())))
    out.string(view.key(id, arena));
}

// nullptr for FT.DROPINDEX, whose part is that of write_some_keys().
std::shared_ptr<const QueryCommand> parse_query_command(const Call& call, LiveIndex& index) {
  const Slice name = call.arg(0);
  if (name == "ft.dropindex") return nullptr;
  if (name == "ft.info") return parse_info(call, index);
  if (name == "ft.hybrid") return parse_hybrid(call, index);
  if (call.argc() > 2 && name == "ft.search") return parse_search(call, index);
  if (call.argc() > 2 && name == "ft.aggregate") return parse_aggregate(call, index);
  if (call.argc() == 3 && name == "ft.tagvals") return parse_tag_values(call, index);
  fail("ERR Unknown query command");
}

// The arguments are the slots, the index's digest, for kRest the keys to leave out, and the command.
void reply_part(const Call& call, SlotClaim claim) {
  const size_t command_at = claim == SlotClaim::kRest ? 5 : 4;
  if (call.argv.size() < command_at + 2) return call.syntax_error();
  const Call inner = with_arguments(call, call.argv.subspan(command_at));
  const auto coverage = std::make_shared<Coverage>(cover(call, call.arg(2), claim));
  if (coverage->bounds.empty()) return write_share(call.reply(), *coverage, {}, "");
  if (claim == SlotClaim::kRest) coverage->scope.excluded_keys = call.arg(4).str();
  LiveIndex* const index = call.core.search->find(call.client.db, inner.arg(1));
  if (index == nullptr || Slice(digest_of(*index)) != call.arg(3)) return call.reply().null();
  require_access(call, index->schema());
  const std::shared_ptr<const QueryCommand> command = parse_query_command(inner, *index);
  const size_t timeout_ms = command ? command->timeout_ms : 0;
  // An index that is being built reports its progress at once, and its documents may include hidden ones.
  const bool at_once =
      command && !command->is_search && !catch_up_briefly(call, *index) && index->is_indexing();
  if (!at_once && !prepare_for_query(call, *index, deadline_of(call, timeout_ms))) return;
  const bool is_whole = at_once || coverage->has_all_keys(call.db());
  const auto body = [command, coverage, is_whole, listed = list_small_slots(*coverage, call.db(), *index)](
                        const KeyView& view, Work& work, Reply& reply) {
    // The command may release the index.
    KeysBySlot open_keys = listed ? *listed : list_open_slots(*coverage, view, work);
    PartWriter part(work);
    const Scope* const scope = is_whole ? nullptr : &coverage->scope;
    command ? command->write_part(view, scope, work, part) : write_some_keys(view, scope, work, part);
    write_share(reply, *coverage, std::move(open_keys), part.bytes());
  };
  if (at_once) return run_without_waiting(call, *index, body);
  run_query(call, *index, timeout_ms, body);
}

void require_cluster(const Call& call) {
  if (!call.ks().clustered() && !call.is_replay()) fail("ERR This instance has cluster support disabled");
  if (call.ks().whole.contains(call.client.db) && !call.is_replay())
    fail("ERR A whole database is on one shard");
}

// Replies with the commands that would define the indexes of the client's database.
void reply_defining_commands(Call& call) {
  require_access_to_all_keys(call, KeyPermission::kRead);
  std::vector<CommandWords> commands;
  for (const auto& [name, index] : call.core.search->indexes(call.client.db)) {
    commands.insert(commands.end(), index->definition.begin(), index->definition.end());
    for (const std::string& alias : index->aliases) commands.push_back({"FT.ALIASADD", alias, name});
  }
  call.reply().array(commands.size());
  for (const CommandWords& words : commands) {
    call.reply().array(words.size());
    for (const std::string& word : words) call.reply().bulk(word);
  }
}

void shard_read_command(Call& call) {
  if (equals_nocase(call.arg(1), "COMMANDS") && call.argc() == 2) return reply_defining_commands(call);
  require_cluster(call);
  const Catalog& catalog = *call.core.search;
  const Slice operation = call.arg(1);
  if (equals_nocase(operation, "PART")) return reply_part(call, SlotClaim::kOwned);
  if (equals_nocase(operation, "REST")) return reply_part(call, SlotClaim::kRest);
  if (equals_nocase(operation, "VERSION") && call.argc() == 3) {
    Coverage coverage = cover(call, call.arg(2), SlotClaim::kOwned);
    coverage.open.clear();
    return write_share(call.reply(), coverage, {}, version_of(catalog, call.client.db));
  }
  if (!equals_nocase(operation, "DEFINITIONS") || call.argc() != 2) return call.syntax_error();
  require_access_to_all_keys(call, KeyPermission::kRead);
  call.reply().array(2);
  call.reply().bulk(version_of(catalog, call.client.db));
  call.reply().bulk(encode_definitions(catalog, call.client.db));
}

void set_definitions_counter(const Call& call, uint64_t counter) {
  if (call.ks().clustered()) call.core.search->set_counter(call.client.db, counter);
  call.ks().count_definition_change();
}

// The arguments are the version that the change is based on, the new counter, and the command.
void apply_change(const Call& call, bool decides) {
  Arguments args(call.argv.subspan(2));
  const Slice base = args.next();
  const size_t counter = args.integer(1, INT64_MAX);
  Call inner = with_arguments(call, call.argv.subspan(4));
  const Handler handler = definition_handler(inner.argv);
  if (!call.is_replay() && (Slice(version_of(*call.core.search, call.client.db)) != base ||
                            (decides && !call.core.cluster.in_shard(0)))) {
    return call.reply().null();
  }
  handler(inner);
  set_definitions_counter(call, counter);
}

bool has_slots(const ClusterMap& map) {
  return map.state().primary != ClusterMap::kNobody &&
         std::ranges::find(map.state().owners, map.state().primary) != map.state().owners.end();
}

// A node without slots is not told of changes, so its own definitions never win.
void install(const Call& call, Slice version, Slice encoded) {
  Catalog& catalog = *call.core.search;
  const uint64_t counter = counter_in(version);
  const int order = compare(version, version_of(catalog, call.client.db));
  if (call.is_replay() || order > 0 || (order < 0 && !has_slots(call.core.cluster))) {
    install_definitions(catalog, call.client.db, decode_definitions(encoded));
    set_definitions_counter(call, counter);
  }
  call.reply().ok();
}

void shard_write_command(Call& call) {
  require_cluster(call);
  require_access_to_all_keys(call, KeyPermission::kRead | KeyPermission::kWrite);
  if (call.core.is_replica() && !call.is_replay())
    fail("READONLY You can't write against a read only replica.");
  const Slice operation = call.arg(1);
  if (equals_nocase(operation, "DECIDE") && call.argc() > 4) return apply_change(call, true);
  if (equals_nocase(operation, "APPLY") && call.argc() > 4) return apply_change(call, false);
  if (equals_nocase(operation, "INSTALL") && call.argc() == 4) return install(call, call.arg(2), call.arg(3));
  if (!equals_nocase(operation, "COUNTER") || call.argc() != 3) return call.syntax_error();
  set_definitions_counter(call, Arguments(call.argv.subspan(2)).integer(0, INT64_MAX));
  call.reply().ok();
}

}  // namespace

void register_shard_commands(HandlerMap& map) {
  map["ft._shardread"] = guarded<shard_read_command>;
  map["ft._shardwrite"] = guarded<shard_write_command>;
}

}  // namespace kvasir::search
