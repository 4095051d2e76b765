#include "engine/engine.h"

#include <algorithm>

#include "engine/cluster/group.h"
#include "engine/tier/tier.h"
#include "search/index/catalog.h"
#include "state/clients/client_registry.h"
#include "state/events.h"

namespace kvasir {

Engine::Engine(int databases, bool clustered, Hooks* hooks)
    : core(databases, clustered, &signals, hooks, &stream), search(std::make_unique<search::Catalog>(&core)) {
  core.executor = this;
  core.search = search.get();
  core.update_clock();
}

Engine::~Engine() = default;

int Engine::open_tier(const std::string& directory, uint64_t size, bool is_forced) {
  CHECK(tier == nullptr);
  MemoryAccount::current().tier = TierFile::create(directory, size);
  core.tier = TierFile::current();
  if (core.tier == nullptr) return errno;
  tier = std::make_unique<Tier>(&core, &eviction, is_forced);
  return 0;
}

void Engine::forget(Client& c) {
  sliced.forget(c);
  core.delays.set(&c.delay, {});
  unregister_client(core, c);
  held.forget(c);
  if (c.flags.primary) {
    if (core.replication.primary == &c) core.replication.primary = nullptr;
    core.primary_alive = false;
    primary_stream.reset();
    // The control plane decides from the event's fields whether a partial resynchronization is possible.
    core.hooks->emit(PrimaryGoneEvent{core.replication.missing_db.value_or(c.db), c.flags.protocol_error});
  }
  if (c.flags.protocol_error)
    report_close_reason(core, c, "Protocol error, or a value above proto-max-bulk-len");
  if (c.flags.slot_export) exports.forget(&c);
  if (c.flags.slot_import) eviction.forget_import(c.id);
  if (c.flags.slot_export || c.flags.slot_import) {
    core.hooks->emit(SlotClientGoneEvent{c.id});
  }
  if (c.flags.replica && c.replica != nullptr) {
    core.replication.remove(&c);
    core.hooks->emit(ReplicaGoneEvent{c.id});
  }
}

void Engine::aof_log(bool warning, const std::string& text) {
  core.log(warning ? LogLevel::kWarning : LogLevel::kNotice, "%s", text.c_str());
}

void Engine::aof_latency(const char* event, uint64_t us) { latency.sample(event, static_cast<int64_t>(us)); }

std::optional<int64_t> Engine::aof_replication_offset() const {
  if (!(core.commits.enabled || aof.records_offsets) || !has_topology(core)) return std::nullopt;
  const Replication& replication = core.replication;
  if (!core.is_replica()) return replication.offset();
  return replication.discarded ? 0 : replication.confirmable(replication.offset());
}

// Gives the position that a snapshot would have (filePosition() in src/node/data-files.ts).
void Engine::journal_position(std::optional<BatchPosition>* position) const {
  const Replication& replication = core.replication;
  const int64_t offset = replication.offset();
  const bool has_history = replication.recording() || core.is_replica();
  // Without a backlog, a cluster's primary still has newer data than its disconnected replicas.
  if (!has_history && (offset == 0 || !has_topology(core))) return position->reset();
  BatchPosition& at = *position ? **position : position->emplace();
  at.offset = std::min(offset, journal.offset_limit);
  if (has_history && replication.failed_commands == 0 && offset == at.offset) {
    at.id = journal.replication_id;
  } else {
    at.id.clear();
  }
  const int db = replication.primary != nullptr ? replication.missing_db.value_or(replication.primary->db)
                                                : stream.database();
  if (db >= 0) at.db = db;
}

void Engine::journal_report() { core.hooks->emit(JournalEvent{}); }

}  // namespace kvasir
