// Implements src/native/stats.ts.
#include "generated.h"
#include "keyspace/lazyfree.h"

namespace kvasir::js {

namespace {

PausedClients paused_clients(const Core& core) {
  static constexpr const char* kScopes[] = {"none", "write", "all"};
  int64_t left_ms = 0;
  const char* reason = core.pauses.longest(core.mono_ms, &left_ms);
  return {
      .reason = reason, .actions = kScopes[static_cast<size_t>(core.pauses.scope())], .timeout_ms = left_ms};
}

}  // namespace

NativeStats StatsBinding::counters() {
  const Counters& n = core.counters;
  const KeyspaceStats& k = core.keyspace.stats;
  const LazyfreeStats lazy = lazyfree_stats();
  const LoadSamples& load = engine.load;
  const Eviction& eviction = engine.eviction;
  const SnapshotMemory& snapshots = core.keyspace.snapshot_memory();
  const IoThreads& threads = reactor.io_threads();
  const BackgroundSaves::Progress saving = engine.saves.progress();
  NativeStats stats{
      .connected_clients = core.clients.size() - core.replication.replicas().size(),
      .blocked_clients = core.blocked_clients,
      .client_recent_max_input_buffer = core.client_peaks.input(),
      .client_recent_max_output_buffer = core.client_peaks.output(),
      .instantaneous_ops_per_sec = load.commands.mean(),
      .instantaneous_input_bytes = load.net_input.mean(),
      .instantaneous_output_bytes = load.net_output.mean(),
      .instantaneous_eventloop_cycles_per_sec = load.cycles.mean(),
      .instantaneous_eventloop_duration_usec = load.cycle_us.mean(),
      .instantaneous_input_repl_bytes = load.repl_input.mean(),
      .instantaneous_output_repl_bytes = load.repl_output.mean(),
      .dump_payload_sanitizations = n.payloads_validated,
      .tracking_clients = core.tracking.trackers(),
      .pubsub_clients = core.pubsub.clients(),
      .current_save_keys_processed = saving.delivered,
      .current_save_keys_total = saving.keys,
      .rdb_last_cow_size = engine.saves.last_peak_memory().rdb,
      .aof_last_cow_size = engine.saves.last_peak_memory().aof,
      .total_connections_received = n.connections_received,
      .rejected_connections = n.connections_rejected,
      .total_commands_processed = n.commands_processed,
      .total_net_input_bytes = n.all_input(),
      .total_net_output_bytes = n.all_output(),
      .total_net_repl_input_bytes = n.net_repl_input,
      .total_net_repl_output_bytes = n.net_repl_output,
      .total_net_cluster_slot_import_bytes = n.net_slot_import,
      .total_net_cluster_slot_export_bytes = n.net_slot_export,
      .total_error_replies = n.total_error_replies,
      .unexpected_error_replies = n.unexpected_errors,
      .client_query_buffer_limit_disconnections = n.query_buffer_limit_disconnections,
      .client_output_buffer_limit_disconnections = n.output_buffer_limit_disconnections,
      .evicted_clients = n.evicted_clients,
      .total_reads_processed = n.total_reads,
      .total_writes_processed = n.total_writes,
      .acl_access_denied_auth = n.acl_denied[static_cast<size_t>(Denied::kAuth)],
      .acl_access_denied_cmd = n.acl_denied[static_cast<size_t>(Denied::kCommand)],
      .acl_access_denied_key = n.acl_denied[static_cast<size_t>(Denied::kKey)],
      .acl_access_denied_channel = n.acl_denied[static_cast<size_t>(Denied::kChannel)],
      .acl_access_denied_db = n.acl_denied[static_cast<size_t>(Denied::kDatabase)],
      .acl_access_denied_tls_cert = n.acl_denied[static_cast<size_t>(Denied::kCertificate)],
      .eventloop_cycles = n.eventloop_cycles,
      .eventloop_duration_sum = n.eventloop_us,
      .eventloop_duration_cmd_sum = n.eventloop_cmd_ns / 1000,
      .eventloop_duration_aof_sum = n.eventloop_persist_us,
      .eventloop_duration_cron_sum = n.eventloop_cron_us,
      .eventloop_duration_max = n.eventloop_max_us,
      .eventloop_cmd_per_cycle_max = n.eventloop_cmd_max,
      .used_active_time_us = n.active_us,
      .prefetch_batches = n.prefetch_batches,
      .prefetch_entries = n.prefetch_entries,
      .keyspace_hits = k.hits,
      .keyspace_misses = k.misses,
      .expired_keys = k.expired,
      .expired_fields = k.expired_fields,
      .hashes_stale_perc = k.hashes_stale_perc,
      .evicted_keys = k.evicted,
      .eviction_exceeded_microseconds = eviction.exceeded_us(),
      .eviction_present_exceeded_microseconds = eviction.present_exceeded_us(),
      .mem_not_counted_for_evict = eviction.not_counted(),
      .expired_stale_perc = k.expired_stale_perc,
      .expired_time_cap_reached_count = k.expired_time_cap_reached,
      .expire_cycle_cpu_microseconds = k.expire_cycle_cpu_us,
      .lazyfree_pending_objects = lazy.pending,
      .lazyfreed_objects = lazy.freed,
      .replica_keys_with_expiry = core.keyspace.replica_keys.size(),
      .dirty = core.keyspace.dirty,
      .next_client_id = core.next_client_id,
      .server_time_usec = core.wall_us,
      .pubsub_channels = core.pubsub.topics(TopicKind::kChannel),
      .pubsub_patterns = core.pubsub.topics(TopicKind::kPattern),
      .pubsubshard_channels = core.pubsub.topics(TopicKind::kShardChannel),
      .tracking_total_keys = core.tracking.keys(),
      .tracking_total_items = core.tracking.items(),
      .tracking_total_prefixes = core.tracking.prefixes(),
      .watching_clients = core.watched.clients(),
      .total_watched_keys = core.watched.keys(),
      .clients_in_timeout_table = core.waiting.timed() + core.replication.timed(),
      .total_blocking_keys = core.waiting.keys(),
      .total_blocking_keys_on_nokey = core.waiting.keys_on_gone(),
      .mem_snapshots = snapshots.used(),
      .mem_snapshots_peak = snapshots.peak(),
      .snapshot_spilled_bytes = snapshots.bytes(SnapshotMemory::Account::kSpilled),
      .lru_clock = core.keyspace.lru_clock,
      .migrate_cached_sockets = reactor.migrate_links().size(),
      .io_threads_active = threads.active() ? 1 : 0,
      .io_threaded_reads_processed = n.threaded_reads,
      .io_threaded_writes_processed = n.threaded_writes,
      .errors = {},
      .io_threads_active_us = {},
      .paused = paused_clients(core),
  };
  for (const auto& [code, count] : n.errors.counts()) stats.errors.emplace_back(code, count);
  for (size_t i = 1; i < threads.size(); i++) stats.io_threads_active_us.emplace_back(threads.active_us(i));
  return stats;
}

void StatsBinding::reset() {
  engine.load.reset_rates();
  core.counters = {};
  core.keyspace.stats = {};
  engine.eviction.reset_stats();
  core.slot_stats.reset();
  lazyfree_reset_stats();
  engine.defrag.reset_stats();
  engine.aof.reset_stats();
  for (const auto& c : core.table.all()) {
    c->calls = c->nsec = c->rejected = c->failed = 0;
    c->histogram.reset();
  }
}

std::vector<CommandStatsRow> StatsBinding::commands() {
  std::vector<CommandStatsRow> rows;
  for (const auto& c : core.table.all()) {
    if (c->calls == 0 && c->rejected == 0 && c->failed == 0) continue;
    rows.push_back({c->fullname, c->calls, c->nsec / 1000, c->rejected, c->failed});
  }
  return rows;
}

std::vector<KeyspaceRow> StatsBinding::keyspace() {
  std::vector<KeyspaceRow> rows;
  for (int i = 0; i < core.keyspace.databases(); i++) {
    const Database& db = core.keyspace.db(i);
    if (db.size() > 0) rows.push_back({i, db.size(), db.expires_size(), db.avg_ttl_ms, db.dated_hashes()});
  }
  return rows;
}

std::vector<std::tuple<std::string, Number, std::vector<std::tuple<Number, Number>>>>
StatsBinding::histograms() {
  std::vector<std::tuple<std::string, Number, std::vector<std::tuple<Number, Number>>>> rows;
  for (const auto& c : core.table.all()) {
    if (c->histogram.count() == 0) continue;
    std::vector<std::tuple<Number, Number>> powers;
    c->histogram.for_each_power([&](int64_t us, uint64_t sum) { powers.emplace_back(us, sum); });
    rows.emplace_back(c->fullname, c->histogram.count(), std::move(powers));
  }
  return rows;
}

std::vector<PercentileRow> StatsBinding::percentiles(const std::vector<double>& wanted) {
  std::vector<PercentileRow> rows;
  for (const auto& c : core.table.all()) {
    if (c->histogram.count() == 0) continue;
    rows.push_back({c->fullname, {}});
    for (const double percentile : wanted)
      rows.back().nanoseconds.emplace_back(c->histogram.value_at_percentile(percentile));
  }
  return rows;
}

ClientStats StatsBinding::clients() {
  reactor.connections().measure_touched();
  const ClientMemory& memory = core.client_memory;
  return {.mem_clients_normal = memory.bytes(ClientGroup::kNormal) + memory.bytes(ClientGroup::kPrimary),
          .mem_clients_slaves = memory.bytes(ClientGroup::kReplica),
          .mem_cluster_slot_import = memory.bytes(ClientGroup::kSlotImport),
          .mem_cluster_slot_export = memory.bytes(ClientGroup::kSlotExport) + engine.exports.memory()};
}

}  // namespace kvasir::js
