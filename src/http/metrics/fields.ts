/** The INFO fields that become one metric each. The `redis_` names and their types are those of redis_exporter. */
import type { MetricType } from './exposition.js';

export interface FieldMetric {
  readonly field: string;
  readonly name: string;
  readonly type: MetricType;
  readonly help: string;
  /** Converts the field to the unit of the metric. */
  readonly divisor: number;
}

function inherited(type: MetricType, field: string, name: string, divisor = 1): FieldMetric {
  return { field, name: `redis_${name}`, type, help: `The INFO field ${field}.`, divisor };
}

function suffixed(type: MetricType, suffix: string, fields: string): FieldMetric[] {
  return fields.split(/\s+/).map((field) => inherited(type, field, field + suffix));
}

function renamed(type: MetricType, names: Record<string, string>): FieldMetric[] {
  return Object.entries(names).map(([field, name]) => inherited(type, field, name));
}

function own(field: string, name: string, help: string, divisor = 1): FieldMetric {
  return {
    field,
    name: `kvasir_${name}`,
    type: name.endsWith('_total') ? 'counter' : 'gauge',
    help,
    divisor,
  };
}

export const FIELD_METRICS: readonly FieldMetric[] = [
  ...suffixed(
    'gauge',
    '',
    `active_defrag_running allocator_frag_bytes allocator_frag_ratio allocator_rss_bytes allocator_rss_ratio
    aof_buffer_length aof_delayed_fsync aof_enabled aof_last_bgrewrite_status aof_last_write_status
    aof_pending_bio_fsync aof_pending_rewrite aof_rewrite_in_progress aof_rewrite_scheduled async_loading
    blocked_clients clients_in_timeout_table configured_hz connected_clients connected_slaves hz
    instantaneous_eventloop_cycles_per_sec instantaneous_eventloop_duration_usec io_threads_active
    lazyfree_pending_objects lazyfreed_objects master_repl_offset mem_clients_normal mem_clients_slaves
    mem_fragmentation_bytes mem_fragmentation_ratio module_fork_in_progress module_fork_last_cow_size
    number_of_cached_scripts number_of_functions number_of_libraries process_id pubsub_channels pubsub_clients
    pubsub_patterns pubsubshard_channels rdb_bgsave_in_progress rdb_changes_since_last_save
    rdb_last_bgsave_status repl_backlog_first_byte_offset second_repl_offset slave_expires_tracked_keys
    slave_priority total_blocking_keys total_blocking_keys_on_nokey total_watched_keys tracking_clients
    tracking_total_items tracking_total_keys tracking_total_prefixes uptime_in_seconds watching_clients`,
  ),
  ...suffixed(
    'gauge',
    '_bytes',
    `allocator_active allocator_allocated allocator_muzzy allocator_resident aof_base_size aof_current_size
    aof_last_cow_size client_recent_max_input_buffer client_recent_max_output_buffer mem_aof_buffer
    mem_cluster_links mem_overhead_db_hashtable_rehashing mem_replication_backlog
    mem_total_replication_buffers rdb_last_cow_size total_system_memory`,
  ),
  ...suffixed('gauge', '_total', 'migrate_cached_sockets rdb_saves'),
  ...'dataset functions lua overhead peak rss scripts scripts_eval startup vm_eval vm_functions'
    .split(' ')
    .map((part) => inherited('gauge', `used_memory_${part}`, `memory_used_${part}_bytes`)),
  ...['hits', 'misses', 'key_hits', 'key_misses'].map((part) =>
    inherited('gauge', `active_defrag_${part}`, `defrag_${part}`),
  ),
  ...renamed('gauge', {
    aof_current_rewrite_time_sec: 'aof_current_rewrite_duration_sec',
    aof_last_rewrite_time_sec: 'aof_last_rewrite_duration_sec',
    current_eviction_exceeded_time: 'current_eviction_exceeded_time_ms',
    expired_stale_perc: 'expired_stale_percentage',
    loading: 'loading_dump_file',
    maxclients: 'max_clients',
    maxmemory: 'memory_max_bytes',
    mem_not_counted_for_evict: 'mem_not_counted_for_eviction_bytes',
    rdb_current_bgsave_time_sec: 'rdb_current_bgsave_duration_sec',
    rdb_last_bgsave_time_sec: 'rdb_last_bgsave_duration_sec',
    rdb_last_load_keys_expired: 'rdb_last_load_expired_keys',
    rdb_last_load_keys_loaded: 'rdb_last_load_loaded_keys',
    rdb_last_save_time: 'rdb_last_save_timestamp_seconds',
    repl_backlog_active: 'repl_backlog_is_active',
    repl_backlog_histlen: 'repl_backlog_history_bytes',
    repl_backlog_size: 'replication_backlog_bytes',
    sync_full: 'replica_resyncs_full',
    sync_partial_err: 'replica_partial_resync_denied',
    sync_partial_ok: 'replica_partial_resync_accepted',
    used_memory: 'memory_used_bytes',
    used_memory_vm_total: 'memory_used_vm_total',
  }),
  ...renamed('gauge', { maxclients: 'config_maxclients', maxmemory: 'config_maxmemory' }),
  inherited('gauge', 'latest_fork_usec', 'latest_fork_seconds', 1e6),

  ...suffixed(
    'counter',
    '',
    `dump_payload_sanitizations io_threaded_reads_processed io_threaded_writes_processed total_error_replies
    total_reads_processed total_writes_processed unexpected_error_replies`,
  ),
  ...suffixed(
    'counter',
    '_total',
    `acl_access_denied_auth acl_access_denied_channel acl_access_denied_cmd acl_access_denied_key
    client_output_buffer_limit_disconnections client_query_buffer_limit_disconnections eventloop_cycles
    evicted_clients evicted_keys evicted_scripts expired_keys keyspace_hits keyspace_misses
    rejected_connections reply_buffer_expands reply_buffer_shrinks`,
  ),
  ...suffixed('counter', '_usec_total', 'eventloop_duration_cmd_sum eventloop_duration_sum'),
  ...['sys', 'user', 'sys_children', 'user_children', 'sys_main_thread', 'user_main_thread'].map((part) =>
    inherited('counter', `used_cpu_${part}`, `cpu_${part}_seconds_total`),
  ),
  ...['input', 'output', 'repl_input', 'repl_output'].map((part) =>
    inherited('counter', `total_net_${part}_bytes`, `net_${part}_bytes_total`),
  ),
  ...renamed('counter', {
    used_active_time_main_thread: 'active_time_main_thread_seconds_total',
    expire_cycle_cpu_milliseconds: 'expire_cycle_cpu_time_ms_total',
    expired_fields: 'expired_subkeys_total',
    expired_time_cap_reached_count: 'expired_time_cap_reached_total',
    total_commands_processed: 'commands_processed_total',
    total_connections_received: 'connections_received_total',
    total_eviction_exceeded_time: 'eviction_exceeded_time_ms_total',
  }),

  own('total_forks', 'snapshots_total', 'Background snapshots started.'),
  own('mem_snapshots', 'snapshot_memory_bytes', 'Memory held by running snapshots.'),
  own('snapshot_spilled_bytes', 'snapshot_spilled_bytes', 'Disk space held by running snapshots.'),
  own('snapshots_given_up', 'snapshots_given_up_total', 'Snapshots that had no room for old values.'),
  own(
    'journal_paused',
    'journal_paused',
    '1 while the journal is paused, so that a crash would lose writes.',
  ),
  own('journal_size', 'journal_bytes', 'Disk space held by the journal.'),
  own('compressed_plain_bytes', 'compressed_plain_bytes', 'Length of the compressed strings.'),
  own('compressed_stored_bytes', 'compressed_stored_bytes', 'Memory of the compressed strings.'),
  own('compression_dictionary_bytes', 'compression_dictionary_bytes', 'Memory of their dictionaries.'),
  own(
    'compression_expansions',
    'compression_expansions_total',
    'Compressed strings that a command made plain.',
  ),
  own('hash_names_saved_bytes', 'hash_names_saved_bytes', 'Memory that hashes save by sharing field names.'),
  own('current_save_keys_total', 'snapshot_keys', 'Keys in the running save.'),
  own('current_save_keys_processed', 'snapshot_written_keys', 'Keys that the running save has written.'),
  own('total_net_cluster_slot_export_bytes', 'slot_migration_sent_bytes_total', 'Bytes sent to targets.'),
  own('total_net_cluster_slot_import_bytes', 'slot_migration_received_bytes_total', 'Bytes from sources.'),
  own('search_number_of_indexes', 'search_indexes', 'Search indexes.'),
  own('search_indexes_building', 'search_indexes_building', 'Search indexes that are still being built.'),
  own('search_total_indexed_documents', 'search_documents', 'Documents, counted once for each index.'),
  own('search_unlinked_vectors', 'search_unlinked_vectors', 'Vectors that queries must still scan.'),
  own('search_used_memory_indexes', 'search_memory_bytes', 'Memory of search indexes.'),
  own('search_indexing_failures', 'search_indexing_failures', 'Invalid keys that the present indexes met.'),
  own('search_open_cursors', 'search_cursors', 'Open cursors of aggregations.'),
  own('eventloop_duration_max', 'event_loop_longest_iteration_seconds', 'Longest loop iteration.', 1e6),
];
