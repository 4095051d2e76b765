// Implements src/native/info.ts. src/observability/not-applicable.ts explains the fields that are always 0.
#include <sys/resource.h>

#include <algorithm>

#include "base/strings/info_text.h"
#include "generated.h"
#include "keyspace/lazyfree.h"
#include "search/index/catalog.h"

namespace kvasir::js {

namespace {

struct StrictestPause {
  const char* reason;
  PauseScope scope;
  int64_t left_ms;
};

// Returns the client pause that INFO reports. A slot migration's pause, which has `migration_ms` left, counts
// as a write pause, although it affects only the migrating slots.
StrictestPause strictest_pause(const Core& core, std::optional<double> migration_ms) {
  StrictestPause pause{nullptr, core.pauses.scope(), 0};
  pause.reason = core.pauses.longest(core.mono_ms, &pause.left_ms);
  // The pause's end time was rounded up. Correct for that, so that INFO never shows more than the requested
  // duration.
  if (pause.left_ms > 1 && core.mono_us % 1000 != 0) pause.left_ms--;
  if (!migration_ms || pause.scope == PauseScope::kAll) return pause;
  const auto left_ms = static_cast<int64_t>(*migration_ms);
  if (pause.scope != PauseScope::kNone && pause.left_ms >= left_ms) return pause;
  return {"slot_migration_in_progress", PauseScope::kWrites, left_ms};
}

// A client that may use only some databases counts the topics of the selected one.
size_t visible_topics(const Core& core, TopicKind kind) {
  const Client* const c = core.executing();
  const bool is_confined =
      c != nullptr && (c->flags.on_database_port || (c->user != nullptr && allowed_databases(*c->user)));
  return is_confined ? core.pubsub.topics(c->db, kind) : core.pubsub.all_topics(kind);
}

void add_cpu_times(InfoText& text, int who, const char* system_field, const char* user_field) {
  rusage usage{};
  getrusage(who, &usage);
  const auto seconds = [](const timeval& t) { return as_seconds(t.tv_sec * 1000000 + t.tv_usec); };
  text.field(system_field, seconds(usage.ru_stime));
  text.field(user_field, seconds(usage.ru_utime));
}

}  // namespace

std::string InfoBinding::clients(uint64_t cluster_links, const std::optional<double>& migration_pause_ms) {
  static constexpr const char* kScopes[] = {"none", "write", "all"};
  const StrictestPause paused = strictest_pause(core, migration_pause_ms);
  InfoText text;
  text.field("connected_clients", core.clients.size() - core.replication.replicas().size());
  text.field("connected_priority_clients", core.priority_clients);
  text.field("cluster_connections", cluster_links);
  text.field("maxclients", core.settings.maxclients);
  text.field("client_recent_max_input_buffer", core.client_peaks.input());
  text.field("client_recent_max_output_buffer", core.client_peaks.output());
  text.field("blocked_clients", core.blocked_clients - core.delays.clients(Delay::kDisk));
  text.field("tracking_clients", core.tracking.trackers());
  text.field("pubsub_clients", core.pubsub.clients());
  text.field("watching_clients", core.watched.clients());
  text.field("clients_in_timeout_table", core.waiting.timed() + core.replication.timed());
  text.field("total_watched_keys", core.watched.keys());
  text.field("total_blocking_keys", core.waiting.keys());
  text.field("total_blocking_keys_on_nokey", core.waiting.keys_on_gone());
  text.field("paused_reason", paused.reason);
  text.field("paused_actions", kScopes[static_cast<size_t>(paused.scope)]);
  text.field("paused_timeout_milliseconds", paused.left_ms);
  for (size_t i = 1; i < kDelayNames.size(); i++)
    text.field((std::string("postponed_for_") + kDelayNames[i]).c_str(),
               core.delays.clients(static_cast<Delay>(i)));
  return text.take();
}

std::string InfoBinding::memory(uint64_t pending_stream, uint64_t cluster_links,
                                const std::string& script_and_limit_lines) {
  const MemoryStats m = MemoryBinding{*this}.stats(pending_stream, cluster_links);
  const Eviction& eviction = engine.eviction;
  const SnapshotMemory& snapshots = core.keyspace.snapshot_memory();
  const LazyfreeStats lazy = lazyfree_stats();
  const auto whole = [](Number number) { return static_cast<int64_t>(number.value); };
  InfoText text;
  text.field("used_memory", whole(m.used));
  text.field("used_memory_human", HumanBytes{m.used.value});
  text.field("used_memory_rss", whole(m.rss));
  text.field("used_memory_rss_human", HumanBytes{m.rss.value});
  text.field("used_memory_peak", whole(m.peak));
  text.field("used_memory_peak_human", HumanBytes{m.peak.value});
  text.field("used_memory_peak_perc", two_decimals(m.peak_percent.value), "%");
  text.field("used_memory_overhead", whole(m.overhead));
  text.field("used_memory_startup", whole(m.startup));
  text.field("used_memory_dataset", whole(m.dataset));
  text.field("used_memory_dataset_perc", two_decimals(m.dataset_percent.value), "%");
  text.field("allocator_allocated", whole(m.allocated));
  text.field("allocator_active", whole(m.active));
  text.field("allocator_resident", whole(m.resident));
  text.field("allocator_muzzy", 0);
  text.append(script_and_limit_lines);
  text.field("allocator_frag_ratio", two_decimals(m.allocator_fragmentation.ratio.value));
  text.field("allocator_frag_bytes", whole(m.allocator_fragmentation.bytes));
  text.field("allocator_rss_ratio", two_decimals(m.allocator_rss.ratio.value));
  text.field("allocator_rss_bytes", whole(m.allocator_rss.bytes));
  text.field("rss_overhead_ratio", two_decimals(m.rss_overhead.ratio.value));
  text.field("rss_overhead_bytes", whole(m.rss_overhead.bytes));
  text.field("mem_fragmentation_ratio", two_decimals(m.fragmentation.ratio.value));
  text.field("mem_fragmentation_bytes", whole(m.fragmentation.bytes));
  text.field("mem_not_counted_for_evict", eviction.not_counted() + cluster_links);
  text.field("mem_snapshots", snapshots.used());
  text.field("snapshots_given_up", core.keyspace.snapshots().given_up());
  text.field("snapshot_queued_bytes", snapshots.bytes(SnapshotMemory::Account::kQueued));
  text.field("snapshot_spilled_bytes", snapshots.bytes(SnapshotMemory::Account::kSpilled));
  text.field("hash_names_saved_bytes", SharedNames::saved_bytes());
  text.field("mem_replication_backlog", whole(m.backlog));
  text.field("mem_total_replication_buffers", whole(m.replication_buffers));
  text.field("mem_replicas_repl_buffer", whole(m.pending_stream));
  text.field("mem_clients_slaves", whole(m.clients_replica));
  text.field("mem_clients_normal", whole(m.clients_normal));
  text.field("mem_cluster_links", whole(m.cluster_links));
  text.field("mem_cluster_slot_import", whole(m.slot_imports));
  text.field("mem_cluster_slot_export", whole(m.slot_exports));
  text.field("mem_aof_buffer", whole(m.aof_buffer));
  text.field("mem_allocator", "kvasir-slab");
  text.field("mem_overhead_db_hashtable_rehashing", whole(m.tables_rehashing));
  text.field("active_defrag_running", engine.defrag.cpu_percent());
  text.field("lazyfree_pending_objects", lazy.pending);
  text.field("lazyfreed_objects", lazy.freed);
  return text.take();
}

std::string InfoBinding::stats(uint64_t full_syncs, uint64_t partial_syncs, uint64_t refused_partial_syncs,
                               uint64_t evicted_scripts, uint64_t snapshot_start_us, uint64_t snapshots) {
  const Counters& n = core.counters;
  const KeyspaceStats& k = core.keyspace.stats;
  const LoadSamples& load = engine.load;
  const Eviction& eviction = engine.eviction;
  const Defragmenter& defrag = engine.defrag;
  const auto kbps = [](uint64_t bytes) { return two_decimals(static_cast<double>(bytes) / 1024); };
  InfoText text;
  text.field("total_connections_received", n.connections_received);
  text.field("total_commands_processed", n.commands_processed);
  text.field("instantaneous_ops_per_sec", load.commands.mean());
  text.field("total_net_input_bytes", n.all_input());
  text.field("total_net_output_bytes", n.all_output());
  text.field("total_net_repl_input_bytes", n.net_repl_input);
  text.field("total_net_repl_output_bytes", n.net_repl_output);
  text.field("total_net_cluster_slot_import_bytes", n.net_slot_import);
  text.field("total_net_cluster_slot_export_bytes", n.net_slot_export);
  text.field("instantaneous_input_kbps", kbps(load.net_input.mean()));
  text.field("instantaneous_output_kbps", kbps(load.net_output.mean()));
  text.field("instantaneous_input_repl_kbps", kbps(load.repl_input.mean()));
  text.field("instantaneous_output_repl_kbps", kbps(load.repl_output.mean()));
  text.field("rejected_connections", n.connections_rejected);
  text.field("rejected_priority_connections", n.priority_connections_rejected);
  text.field("sync_full", full_syncs);
  text.field("sync_partial_ok", partial_syncs);
  text.field("sync_partial_err", refused_partial_syncs);
  text.field("expired_keys", k.expired);
  text.field("expired_fields", k.expired_fields);
  text.field("expired_stale_perc", two_decimals(k.expired_stale_perc));
  text.field("expired_keys_with_volatile_items_stale_perc", two_decimals(k.hashes_stale_perc));
  text.field("expired_time_cap_reached_count", k.expired_time_cap_reached);
  text.field("expire_cycle_cpu_milliseconds", k.expire_cycle_cpu_us / 1000);
  text.field("evicted_keys", k.evicted);
  text.field("evicted_clients", n.evicted_clients);
  text.field("dropped_waiting_clients", n.dropped_clients);
  text.field("evicted_scripts", evicted_scripts);
  text.field("total_eviction_exceeded_time", eviction.exceeded_us() / 1000);
  text.field("current_eviction_exceeded_time", eviction.present_exceeded_us() / 1000);
  text.field("keyspace_hits", k.hits);
  text.field("keyspace_misses", k.misses);
  text.field("pubsub_channels", visible_topics(core, TopicKind::kChannel));
  text.field("pubsub_patterns", visible_topics(core, TopicKind::kPattern));
  text.field("pubsubshard_channels", visible_topics(core, TopicKind::kShardChannel));
  // There is no fork, so this field reports the time taken to start a snapshot.
  text.field("latest_fork_usec", snapshot_start_us);
  text.field("total_forks", snapshots);
  text.field("migrate_cached_sockets", reactor.migrate_links().size());
  text.field("slave_expires_tracked_keys", core.keyspace.replica_keys.size());
  text.field("active_defrag_hits", defrag.scan.relocator.hits);
  text.field("active_defrag_misses", defrag.scan.relocator.misses);
  text.field("active_defrag_key_hits", defrag.scan.key_hits);
  text.field("active_defrag_key_misses", defrag.scan.key_misses);
  text.field("total_active_defrag_time", defrag.total_us() / 1000);
  text.field("current_active_defrag_time", defrag.current_us() / 1000);
  text.field("tracking_total_keys", core.tracking.keys());
  text.field("tracking_total_items", core.tracking.items());
  text.field("tracking_total_prefixes", core.tracking.prefixes());
  text.field("unexpected_error_replies", n.unexpected_errors);
  text.field("total_error_replies", n.total_error_replies);
  text.field("dump_payload_sanitizations", n.payloads_validated);
  text.field("total_reads_processed", n.total_reads);
  text.field("total_writes_processed", n.total_writes);
  text.field("io_threaded_reads_processed", n.threaded_reads);
  text.field("io_threaded_writes_processed", n.threaded_writes);
  text.field("io_threaded_freed_objects", 0);
  text.field("io_threaded_accept_processed", 0);
  text.field("io_threaded_poll_processed", 0);
  text.field("io_threaded_total_prefetch_batches", n.prefetch_batches);
  text.field("io_threaded_total_prefetch_entries", n.prefetch_entries);
  text.field("client_query_buffer_limit_disconnections", n.query_buffer_limit_disconnections);
  text.field("client_output_buffer_limit_disconnections", n.output_buffer_limit_disconnections);
  if (engine.throttle.enabled) {
    text.field("repl_throttle_active", engine.throttle.active() ? 1 : 0);
    text.field("repl_throttle_activation_events", engine.throttle.activations);
  }
  text.field("reply_buffer_shrinks", 0);
  text.field("reply_buffer_expands", 0);
  text.field("eventloop_cycles", n.eventloop_cycles);
  text.field("eventloop_duration_sum", n.eventloop_us);
  text.field("eventloop_duration_cmd_sum", n.eventloop_cmd_ns / 1000);
  text.field("instantaneous_eventloop_cycles_per_sec", load.cycles.mean());
  text.field("instantaneous_eventloop_duration_usec", load.cycle_us.mean());
  text.field("acl_access_denied_auth", n.acl_denied[static_cast<size_t>(Denied::kAuth)]);
  text.field("acl_access_denied_cmd", n.acl_denied[static_cast<size_t>(Denied::kCommand)]);
  text.field("acl_access_denied_key", n.acl_denied[static_cast<size_t>(Denied::kKey)]);
  text.field("acl_access_denied_channel", n.acl_denied[static_cast<size_t>(Denied::kChannel)]);
  text.field("acl_access_denied_tls_cert", n.acl_denied[static_cast<size_t>(Denied::kCertificate)]);
  text.field("acl_access_denied_db", n.acl_denied[static_cast<size_t>(Denied::kDatabase)]);
  return text.take();
}

std::string InfoBinding::cpu() {
  InfoText text;
  add_cpu_times(text, RUSAGE_SELF, "used_cpu_sys", "used_cpu_user");
  add_cpu_times(text, RUSAGE_CHILDREN, "used_cpu_sys_children", "used_cpu_user_children");
  add_cpu_times(text, RUSAGE_THREAD, "used_cpu_sys_main_thread", "used_cpu_user_main_thread");
  text.field("used_active_time_main_thread", as_seconds(core.counters.active_us));
  const IoThreads& threads = reactor.io_threads();
  for (size_t i = 1; i < threads.size(); i++)
    text.append("used_active_time_io_thread_", i, ":", as_seconds(threads.active_us(i)), "\r\n");
  return text.take();
}

std::string InfoBinding::commands() {
  InfoText text;
  for (const auto& c : core.table.all()) {
    if (c->calls == 0 && c->rejected == 0 && c->failed == 0) continue;
    const uint64_t usec = c->nsec / 1000;
    const double per_call = c->calls == 0 ? 0 : static_cast<double>(usec) / static_cast<double>(c->calls);
    text.append("cmdstat_", c->fullname, ":calls=", c->calls, ",usec=", usec,
                ",usec_per_call=", two_decimals(per_call), ",rejected_calls=", c->rejected,
                ",failed_calls=", c->failed, "\r\n");
  }
  return text.take();
}

std::string InfoBinding::errors() {
  InfoText text;
  for (const auto& [code, count] : core.counters.errors.counts()) {
    // Scripts choose their own error codes, which must not break the structure of INFO.
    std::string name(code);
    std::ranges::replace_if(name, [](char c) { return c == '#' || c == ':' || c == '\r' || c == '\n'; }, '_');
    text.append("errorstat_", name, ":count=", count, "\r\n");
  }
  return text.take();
}

std::string InfoBinding::latencies(const std::vector<double>& percentiles,
                                   const std::vector<std::string>& labels) {
  InfoText text;
  for (const auto& c : core.table.all()) {
    if (c->histogram.count() == 0) continue;
    text.append("latency_percentiles_usec_", c->fullname, ":");
    for (size_t i = 0; i < percentiles.size(); i++) {
      const auto ns = static_cast<uint64_t>(c->histogram.value_at_percentile(percentiles[i]));
      text.append(i == 0 ? "p" : ",p", labels[i], "=", FixedPoint{ns, 1000});
    }
    text.append("\r\n");
  }
  return text.take();
}

std::string InfoBinding::hot_keys() {
  InfoText text;
  text.field("hotkeys_last_window_samples", core.hot_keys.last_samples());
  text.field("hotkeys_last_window_duration_ms", core.hot_keys.last_duration_us() / 1000);
  return text.take();
}

std::string InfoBinding::search() {
  const search::Catalog::Totals totals = engine.search->totals();
  InfoText text;
  text.field("search_number_of_indexes", totals.indexes);
  text.field("search_indexes_building", totals.indexing);
  text.field("search_total_indexed_documents", totals.documents);
  text.field("search_unlinked_vectors", totals.unlinked_vectors);
  text.field("search_used_memory_indexes", totals.bytes);
  text.field("search_indexing_failures", totals.failures);
  text.field("search_open_cursors", totals.cursors);
  return text.take();
}

bool InfoBinding::has_search_indexes() { return !engine.search->empty(); }

std::string InfoBinding::keyspace() {
  InfoText text;
  for (int i = 0; i < core.keyspace.databases(); i++) {
    const Database& db = core.keyspace.db(i);
    if (db.size() == 0) continue;
    text.append("db", i, ":keys=", db.size(), ",expires=", db.expires_size(), ",avg_ttl=", db.avg_ttl_ms,
                ",keys_with_volatile_items=", db.dated_hashes(), "\r\n");
  }
  return text.take();
}

std::string InfoBinding::databases() {
  core.book_database_stats(core.database_stats.running());
  engine.search->book_index_bytes();
  InfoText text;
  for (int i = 0; i < core.keyspace.databases(); i++) {
    const Database& db = core.keyspace.db(i);
    const DatabaseCounters& n = core.database_stats.of(i);
    if (db.charge() == 0 && n == DatabaseCounters()) continue;
    text.append("dbstats_", i, ":keys=", db.size(), ",bytes=", db.charge(), ",maxmemory=", db.limit(),
                ",commands=", n.commands, ",usec=", n.ns / 1000, ",hits=", n.hits, ",misses=", n.misses,
                ",evictions=", n.evictions, ",refusals=", n.refusals, "\r\n");
  }
  return text.take();
}

std::string InfoBinding::debug() {
  const Counters& n = core.counters;
  InfoText text;
  text.field("eventloop_duration_aof_sum", n.eventloop_persist_us);
  text.field("eventloop_duration_cron_sum", n.eventloop_cron_us);
  text.field("eventloop_duration_max", n.eventloop_max_us);
  text.field("eventloop_cmd_per_cycle_max", n.eventloop_cmd_max);
  text.field("io_threaded_reads_pending", 0);
  text.field("io_threaded_writes_pending", 0);
  return text.take();
}

}  // namespace kvasir::js
