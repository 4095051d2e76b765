/** Statistics for INFO. */
import type { Double } from './types.js';

/** @cpp std::string */
type PauseText<Values extends string> = Values;

/** The strictest pause in effect. */
export interface PausedClients {
  reason: PauseText<
    'none' | 'client_pause' | 'shutdown_in_progress' | 'failover_in_progress' | 'slot_migration_in_progress'
  >;
  actions: PauseText<'none' | 'write' | 'all'>;
  timeoutMs: number;
}

/** Counters, under their INFO names where they have one. */
export interface NativeStats {
  connected_clients: number;
  blocked_clients: number;
  client_recent_max_input_buffer: number;
  client_recent_max_output_buffer: number;
  instantaneous_ops_per_sec: number;
  instantaneous_input_bytes: number;
  instantaneous_output_bytes: number;
  instantaneous_eventloop_cycles_per_sec: number;
  instantaneous_eventloop_duration_usec: number;
  instantaneous_input_repl_bytes: number;
  instantaneous_output_repl_bytes: number;
  dump_payload_sanitizations: number;
  tracking_clients: number;
  pubsub_clients: number;
  current_save_keys_processed: number;
  current_save_keys_total: number;
  rdb_last_cow_size: number;
  aof_last_cow_size: number;
  total_connections_received: number;
  rejected_connections: number;
  total_commands_processed: number;
  total_net_input_bytes: number;
  total_net_output_bytes: number;
  total_net_repl_input_bytes: number;
  total_net_repl_output_bytes: number;
  total_net_cluster_slot_import_bytes: number;
  total_net_cluster_slot_export_bytes: number;
  total_error_replies: number;
  unexpected_error_replies: number;
  client_query_buffer_limit_disconnections: number;
  client_output_buffer_limit_disconnections: number;
  evicted_clients: number;
  total_reads_processed: number;
  total_writes_processed: number;
  acl_access_denied_auth: number;
  acl_access_denied_cmd: number;
  acl_access_denied_key: number;
  acl_access_denied_channel: number;
  acl_access_denied_db: number;
  acl_access_denied_tls_cert: number;
  eventloop_cycles: number;
  eventloop_duration_sum: number;
  eventloop_duration_cmd_sum: number;
  eventloop_duration_aof_sum: number;
  eventloop_duration_cron_sum: number;
  eventloop_duration_max: number;
  eventloop_cmd_per_cycle_max: number;
  used_active_time_us: number;
  prefetch_batches: number;
  prefetch_entries: number;
  keyspace_hits: number;
  keyspace_misses: number;
  expired_keys: number;
  expired_fields: number;
  hashes_stale_perc: number;
  evicted_keys: number;
  eviction_exceeded_microseconds: number;
  eviction_present_exceeded_microseconds: number;
  mem_not_counted_for_evict: number;
  expired_stale_perc: number;
  expired_time_cap_reached_count: number;
  expire_cycle_cpu_microseconds: number;
  lazyfree_pending_objects: number;
  lazyfreed_objects: number;
  replica_keys_with_expiry: number;
  dirty: number;
  next_client_id: number;
  server_time_usec: number;
  pubsub_channels: number;
  pubsub_patterns: number;
  pubsubshard_channels: number;
  tracking_total_keys: number;
  tracking_total_items: number;
  tracking_total_prefixes: number;
  watching_clients: number;
  total_watched_keys: number;
  clients_in_timeout_table: number;
  total_blocking_keys: number;
  total_blocking_keys_on_nokey: number;
  mem_snapshots: number;
  mem_snapshots_peak: number;
  snapshot_spilled_bytes: number;
  lru_clock: number;
  migrate_cached_sockets: number;
  io_threads_active: number;
  io_threaded_reads_processed: number;
  io_threaded_writes_processed: number;
  /** [error code, count], sorted by code. */
  errors: [string, number][];
  /** The active time of each I/O thread except the main thread. */
  io_threads_active_us: number[];
  paused: PausedClients;
}

export interface ClientStats {
  mem_clients_normal: number;
  mem_clients_slaves: number;
  mem_cluster_slot_import: number;
  mem_cluster_slot_export: number;
}

export interface CommandStatsRow {
  name: string;
  calls: number;
  usec: number;
  rejected: number;
  failed: number;
}

/** [full name, values, [µs, values not above][] by powers of two] */
export type HistogramRow = [string, number, [number, number][]];

export interface PercentileRow {
  name: string;
  nanoseconds: number[];
}

export interface KeyspaceRow {
  db: number;
  keys: number;
  expires: number;
  averageTtlMs: number;
  hashesWithFieldExpiry: number;
}

export interface StatsBinding {
  counters(): NativeStats;
  /** CONFIG RESETSTAT. */
  reset(): void;
  /** Lists the commands that have been called. */
  commands(): CommandStatsRow[];
  /** Lists the databases that have keys. */
  keyspace(): KeyspaceRow[];
  /** Lists the commands whose latency has been recorded. */
  histograms(): HistogramRow[];
  /** The latency of the same commands at each of the percentiles. */
  percentiles(wanted: readonly Double[]): PercentileRow[];
  /** Visits only the clients that are active in this turn. */
  clients(): ClientStats;
}
