#include "search/index/catalog.h"

#include <algorithm>

#include "base/memory/memory_account.h"
#include "base/threads/background.h"
#include "keyspace/memory.h"
#include "search/index/live_index.h"
#include "search/limits.h"
#include "state/core.h"

namespace kvasir::search {

namespace {

constexpr uint64_t kIndexingSliceUs = 1000;
// A smaller index is freed at once.
constexpr size_t kLazyfreeIndexBytes = 256 * 1024;

CommandWords copy_definition(std::span<const Slice> argv) {
  require_definition_size(argv);
  CommandWords words;
  words.reserve(argv.size());
  for (const Slice word : argv) words.push_back(word.str());
  return words;
}

void free_index(std::shared_ptr<LiveIndex> index) {
  if (index->index().bytes().total() < kLazyfreeIndexBytes) return;
  MemoryAccount::current().lazyfree_pending++;
  run_in_background([index = std::move(index)]() mutable {
    index.reset();
    MemoryAccount::current().lazyfree_pending--;
    MemoryAccount::current().lazyfree_done++;
  });
}

}  // namespace

void require_definition_size(std::span<const Slice> argv) {
  // The name may be that of a longer form, such as FT._CREATEIFNX.
  size_t bytes = sizeof "FT.CREATE";
  for (const Slice word : argv.subspan(1)) bytes += word.size + 1;
  if (bytes > kMaxDefinitionBytes)
    fail("A definition is limited to " + std::to_string(kMaxDefinitionBytes) + " bytes");
}

Schema altered(Schema schema, std::span<const Slice> argv) {
  Arguments args(argv.subspan(2));
  args.refuse({"SKIPINITIALSCAN"});
  if (!args.accept("SCHEMA")) fail("ALTER must be followed by SCHEMA");
  if (!args.accept("ADD")) fail("Unknown action passed to ALTER SCHEMA");
  schema.add_fields(args);
  return schema;
}

Catalog::Catalog(Core* core) : KeyObserver(&core->keyspace.observers, kObserveChanges), core_(*core) {}

Catalog::~Catalog() = default;

const Catalog::Indexes& Catalog::indexes(int db) const {
  static const Indexes none;
  const auto it = databases_.find(db);
  return it == databases_.end() ? none : it->second.by_name;
}

std::vector<std::shared_ptr<LiveIndex>> Catalog::all() const {
  std::vector<std::shared_ptr<LiveIndex>> list;
  for (const auto& [db, database] : databases_) {
    for (const auto& [name, index] : database.by_name) list.push_back(index);
  }
  return list;
}

LiveIndex* Catalog::find(int db, Slice name) const {
  const auto it = indexes(db).find(name.view());
  return it != indexes(db).end() ? it->second.get() : find_alias(db, name);
}

LiveIndex* Catalog::find_alias(int db, Slice alias) const {
  const auto database = databases_.find(db);
  if (database == databases_.end()) return nullptr;
  const auto it = database->second.by_alias.find(alias.view());
  return it == database->second.by_alias.end() ? nullptr : it->second;
}

Catalog::Totals Catalog::totals() const {
  Totals sum{.indexes = size_, .cursors = cursors.size()};
  for (const auto& live : all()) {
    sum.indexing += live->is_indexing() ? 1 : 0;
    sum.documents += live->index().documents().size();
    sum.unlinked_vectors += live->index().unlinked_vectors();
    sum.bytes += live->index().bytes().total();
    sum.failures += live->index().errors().count;
  }
  return sum;
}

LiveIndex& Catalog::create(int db, std::span<const Slice> argv,
                           const std::function<void(const Schema&)>& approve) {
  if (find(db, argv[1]) != nullptr) fail("Index already exists");
  if (size_ == kMaxIndexes) fail("A server is limited to " + std::to_string(kMaxIndexes) + " indexes");
  CommandWords words = copy_definition(argv);
  words.front() = "FT.CREATE";
  Schema schema{Arguments(argv.subspan(2))};
  if (approve) approve(schema);
  const auto index = std::make_shared<LiveIndex>(&core_.keyspace, db, argv[1].str(), std::move(schema));
  index->serial = ++created_;
  index->retained = &retained;
  index->room = [this] { return room_for_indexing(); };
  index->definition.push_back(std::move(words));
  DatabaseIndexes& database = databases_[db];
  database.by_name.emplace(index->name, index);
  database.by_prefix.add(index.get(), index->schema().prefixes);
  size_++;
  set_observing(true);
  rescan(*index);
  return *index;
}

void Catalog::alter(LiveIndex& index, std::span<const Slice> argv) {
  std::vector<Slice> named(argv.begin(), argv.end());
  named[0] = "FT.ALTER";
  named[1] = index.name;
  CommandWords words = copy_definition(named);
  Schema schema = altered(index.schema(), argv);
  complete_readers(index);
  index.extend(std::move(schema));
  index.definition.push_back(std::move(words));
  rescan(index);
}

void Catalog::set_alias(LiveIndex& index, Slice alias) {
  if (indexes(index.db).contains(alias.view())) fail("Alias conflicts with an existing index name");
  if (alias.size > kMaxDefinitionBytes) fail("The alias is too long");
  if (find_alias(index.db, alias) == &index) return;
  if (index.aliases.size() == kMaxAliases)
    fail("An index is limited to " + std::to_string(kMaxAliases) + " aliases");
  remove_alias(index.db, alias);
  index.aliases.insert(alias.str());
  databases_[index.db].by_alias.emplace(alias.str(), &index);
}

void Catalog::remove_alias(int db, Slice alias) {
  LiveIndex* const index = find_alias(db, alias);
  if (index == nullptr) return;
  index->aliases.erase(alias.str());
  databases_[db].by_alias.erase(alias.str());
}

void Catalog::drop(LiveIndex& index) {
  complete_readers(index);
  index.detach();
  std::erase(scheduled_, &index);
  std::erase_if(cursors, [&](const auto& cursor) { return cursor.second.index == &index; });
  for (Waiter& waiter : waiters_) {
    if (waiter.index == &index) waiter.index = nullptr;
  }
  std::erase(defrag_queue_, &index);
  DatabaseIndexes& database = databases_[index.db];
  for (const std::string& alias : index.aliases) database.by_alias.erase(alias);
  database.by_prefix.remove(&index, index.schema().prefixes);
  std::shared_ptr<LiveIndex> owner = std::move(database.by_name.extract(index.name).mapped());
  if (database.by_name.empty()) databases_.erase(index.db);
  set_observing(--size_ > 0 || !counters_.empty());
  free_index(std::move(owner));
}

void Catalog::set_counter(int db, uint64_t counter) {
  counters_[db] = counter;
  std::erase_if(counters_, [](const auto& entry) { return entry.second == 0; });
  set_observing(size_ > 0 || !counters_.empty());
}

void Catalog::complete_readers(const LiveIndex& index) {
  while (index.has_readers()) core_.keyspace.hold().holder->advance(*index.readers().front());
}

void Catalog::rescan(LiveIndex& index) {
  std::shared_ptr<KeyScan>& scan = databases_[index.db].last_scan;
  if (scan == nullptr || scan->begun) scan = std::make_shared<KeyScan>();
  index.rescan(scan);
  schedule(index);
}

void Catalog::on_changed(const Database& db, Slice key, uint64_t /*hash*/, bool /*by_client*/) {
  const auto database = databases_.find(db.id());
  if (database == databases_.end()) return;
  database->second.by_prefix.for_each_covering(key, [&](LiveIndex& index) {
    index.note_change(key);
    schedule(index);
  });
}

void Catalog::before_flush(int db) {
  for (std::shared_ptr<LiveIndex>& owner : all()) {
    LiveIndex& index = *std::exchange(owner, nullptr);
    if (db == -1 || index.db == db) drop(index);
  }
  if (db == -1) counters_.clear();
  set_counter(std::max(db, 0), 0);
}

void Catalog::after_swap(int a, int b) {
  auto first = databases_.extract(a), second = databases_.extract(b);
  for (auto* moved : {&first, &second}) {
    if (moved->empty()) continue;
    moved->key() = moved->key() == a ? b : a;
    for (const auto& [name, index] : moved->mapped().by_name) index->db = moved->key();
    databases_.insert(std::move(*moved));
  }
}

std::vector<const LiveIndex*> Catalog::named(Slice name) const {
  std::vector<const LiveIndex*> found;
  for (const auto& [db, database] : databases_) {
    if (const LiveIndex* const index = find(db, name)) found.push_back(index);
  }
  return found;
}

std::vector<const LiveIndex*> Catalog::covering(Slice key) const {
  std::vector<const LiveIndex*> found;
  for (const auto& [db, database] : databases_)
    database.by_prefix.for_each_covering(key, [&](const LiveIndex& index) { found.push_back(&index); });
  return found;
}

bool Catalog::is_over_maxmemory() const {
  return used_memory() > static_cast<size_t>(core_.settings.maxmemory) + core_.executor->memory_not_counted();
}

// A full server must still index the writes that it has admitted, and rebuild its indexes after a restart. So
// indexing may go somewhat beyond maxmemory.
size_t Catalog::room_for_indexing() const {
  const auto maxmemory = static_cast<size_t>(core_.settings.maxmemory);
  if (maxmemory == 0 || (core_.is_replica() && core_.settings.replica_ignore_maxmemory) ||
      (core_.execution != nullptr && core_.execution->is_replay())) {
    return SIZE_MAX;
  }
  const size_t ceiling =
      maxmemory + std::max(maxmemory / 4, kMinIndexingExcess) + core_.executor->memory_not_counted();
  return ceiling - std::min(ceiling, used_memory());
}

bool Catalog::complete(LiveIndex& index) {
  while (!index.catch_up(UINT64_MAX)) {
    if (index.refused_key()) return false;
    KeyHolder& holder = *core_.keyspace.hold().holder;
    const auto pinning = std::ranges::find_if(index.readers(), &IndexReader::pins);
    pinning != index.readers().end() ? holder.advance(**pinning) : holder.complete_command();
  }
  return true;
}

void Catalog::schedule(LiveIndex& index) {
  if (index.refused_key()) has_paused_indexes_ = true;
  if (!index.scheduled && index.has_work()) {
    index.scheduled = true;
    scheduled_.push_back(&index);
  }
}

// To the rest of the server, the client looks like one whose long command is queued.
void Catalog::wait(Client& client, LiveIndex& index, uint64_t deadline_us, Wait purpose) {
  client.blocked = Blocked::kSlices;
  client.sliced.queued = true;
  waiters_.push_back({client.id, &index, deadline_us, purpose});
}

void Catalog::stop_waiting(const Client& client) {
  std::erase_if(waiters_, [&](const Waiter& waiter) { return waiter.client_id == client.id; });
}

bool Catalog::run_slice() {
  // While the script debugger runs, the keys have changes that will be undone.
  if (core_.keyspace.observers.muted()) return false;
  if (!core_.is_loading()) {
    const uint64_t until_us = mono_us() + kIndexingSliceUs;
    for (const Waiter& waiter : waiters_) {
      if (waiter.index == nullptr || mono_us() >= until_us) continue;
      const bool uses_overlay = waiter.purpose != Wait::kToRead && waiter.index->can_use_overlay();
      uses_overlay ? waiter.index->catch_up_overlay(until_us) : waiter.index->catch_up(until_us);
      schedule(*waiter.index);
    }
    for (size_t n = scheduled_.size(); n > 0 && mono_us() < until_us; n--) {
      LiveIndex& index = *scheduled_.front();
      scheduled_.pop_front();
      index.scheduled = false;
      index.run_background(until_us);
      schedule(index);
    }
  }
  wake_waiters();
  return !core_.is_loading() && !is_idle();
}

bool Catalog::is_restoring() const {
  return std::ranges::any_of(scheduled_, [](const LiveIndex* index) { return !index->has_valid_graphs(); });
}

void Catalog::continue_restoring(uint64_t limit_us) {
  const uint64_t began_us = mono_us();
  for (LiveIndex* const index : scheduled_) {
    while (!index->has_valid_graphs()) {
      index->restore_step();
      if (mono_us() - began_us >= limit_us) return;
    }
  }
}

void Catalog::wake_waiters() {
  const uint64_t now_us = mono_us();
  const auto is_due = [&](const Waiter& w) {
    if (w.index == nullptr || now_us >= w.deadline_us || !core_.clients.contains(w.client_id)) return true;
    if (w.index->refused_key()) return true;
    if (w.purpose == Wait::kToPin && !w.index->admits_reader()) return false;
    return w.index->is_current() || (w.purpose != Wait::kToRead && w.index->current_overlay() != nullptr);
  };
  // A command that runs again may drop an index or wait again, so the due waiters are removed first.
  const auto first_due = std::stable_partition(waiters_.begin(), waiters_.end(), std::not_fn(is_due));
  const std::vector<Waiter> due(first_due, waiters_.end());
  waiters_.erase(first_due, waiters_.end());
  for (const Waiter& waiter : due) {
    const auto it = core_.clients.find(waiter.client_id);
    if (it == core_.clients.end() || it->second->blocked != Blocked::kSlices) continue;
    Client& client = *it->second;
    client.sliced.queued = false;
    client.blocked = Blocked::kNo;
    client.rerun();
  }
}

void Catalog::book_index_bytes(int db) {
  size_t bytes = 0;
  for (const auto& [name, index] : indexes(db)) bytes += index->index().bytes().total();
  core_.keyspace.db(db).index_bytes = bytes;
}

void Catalog::book_index_bytes() {
  for (int db = 0; db < core_.keyspace.databases(); db++) book_index_bytes(db);
}

void Catalog::cron() {
  book_index_bytes();
  std::erase_if(cursors, [&](const auto& cursor) { return cursor.second.expires_us < core_.mono_us; });
  if (!std::exchange(has_paused_indexes_, false)) return;
  for (const auto& index : all()) {
    if (index->refused_key() && !index->scheduled) {
      index->scheduled = true;
      scheduled_.push_back(index.get());
    }
  }
}

bool Catalog::defrag(Relocator& relocator, uint64_t until_us) {
  if (defrag_queue_.empty()) {
    for (const auto& index : all()) defrag_queue_.push_back(index.get());
  }
  while (!defrag_queue_.empty()) {
    if (!defrag_queue_.back()->defrag(relocator)) defrag_queue_.pop_back();
    if (mono_us() >= until_us) break;
  }
  return !defrag_queue_.empty();
}

}  // namespace kvasir::search
