/** Configuration that the core reads. */
import type { Int, Setter, Uint64 } from './types.js';

/** @cpp FsyncPolicy */
type FsyncPolicy = 'always' | 'everysec' | 'no';
/** @cpp ModuleDialect */
export type ModuleDialect = 'valkey' | 'redis';
type CommandAccess = 'yes' | 'no' | 'local';
type VersionCheck = 'strict' | 'relaxed';
type PropagationErrorBehavior = 'ignore' | 'panic' | 'panic-on-replicas';
type LogThreshold = 'debug' | 'verbose' | 'notice' | 'warning' | 'nothing';
export type OutputLimitRow = [hardBytes: Uint64, softBytes: Uint64, softSeconds: number];

export interface SettingsBinding {
  setServerVersion: Setter<string, 'core.settings.server_version'>;
  setRedisVersion: Setter<string, 'core.settings.redis_version'>;
  /** Where snapshots keep data above their memory limit; '' for nowhere. */
  setSpillDirectory(path: string): void;
  /** The file that gets the cause of a crash, such as a failed allocation; '' for none. */
  setEmergencyLog(path: string): void;
  /** The bytes of the machine, or of the cgroup if that is less. */
  setSystemMemory: Setter<number, 'core.settings.system_memory'>;
  /** In the order normal, replica, pubsub. */
  setOutputLimits(limits: readonly OutputLimitRow[]): void;
  setPrioritySubnets(subnets: readonly [address: string, prefixBits: Int][]): void;
  /** Starts a new window of hot key detection; `topK` 0 turns it off. */
  setHotKeys(topK: number, samplingPercent: number, windowSeconds: number): void;
  /** Sets the locale of SORT ALPHA; '' is the environment's. False if it does not exist. */
  setCollation(locale: string): boolean;
}

/** One member per parameter, under its name. The server calls it at start-up and after each change. */
export interface ParametersBinding {
  maxclients: Setter<number, 'core.settings.maxclients'>;
  'maxclients-reserved': Setter<number, 'core.settings.maxclients_reserved'>;
  'proto-max-bulk-len': Setter<number, 'core.settings.proto_max_bulk_len'>;
  'json.max-document-size': Setter<number, 'core.settings.json_max_document_bytes'>;
  'json.max-path-limit': Setter<number, 'core.settings.json_max_depth'>;
  'module-dialect': Setter<ModuleDialect, 'core.dialects.chosen'>;
  'replica-features'(names: readonly string[]): void;
  'aof-use-rdb-preamble'(enabled: boolean): void;
  'bf.bloom-capacity'(items: Uint64): void;
  'bf.bloom-expansion'(factor: number): void;
  'bf.bloom-fp-rate'(rate: string): void;
  'bf.bloom-tightening-ratio'(ratio: string): void;
  'bf.bloom-use-random-seed'(enabled: boolean): void;
  'bf.bloom-memory-usage-limit'(bytes: Uint64): void;
  'client-query-buffer-limit': Setter<number, 'core.settings.client_query_buffer_limit'>;
  'hash-max-listpack-entries': Setter<number, 'core.settings.encodings.hash_max_listpack_entries'>;
  'hash-max-listpack-value': Setter<number, 'core.settings.encodings.hash_max_listpack_value'>;
  'hash-share-field-names': Setter<boolean, 'core.settings.encodings.hash_share_field_names'>;
  'list-max-listpack-size': Setter<number, 'core.settings.encodings.list_max_listpack_size'>;
  'list-compress-depth': Setter<number, 'core.settings.encodings.list_compress_depth'>;
  'set-max-intset-entries': Setter<number, 'core.settings.encodings.set_max_intset_entries'>;
  'set-max-listpack-entries': Setter<number, 'core.settings.encodings.set_max_listpack_entries'>;
  'set-max-listpack-value': Setter<number, 'core.settings.encodings.set_max_listpack_value'>;
  'zset-max-listpack-entries': Setter<number, 'core.settings.encodings.zset_max_listpack_entries'>;
  'zset-max-listpack-value': Setter<number, 'core.settings.encodings.zset_max_listpack_value'>;
  'stream-node-max-bytes': Setter<number, 'core.settings.encodings.stream_node_max_bytes'>;
  'stream-node-max-entries': Setter<number, 'core.settings.encodings.stream_node_max_entries'>;
  'hll-sparse-max-bytes': Setter<number, 'core.settings.encodings.hll_sparse_max_bytes'>;
  activedefrag(enabled: boolean): void;
  'active-defrag-ignore-bytes': Setter<number, 'engine.defrag.settings.ignore_bytes'>;
  'active-defrag-threshold-lower': Setter<number, 'engine.defrag.settings.threshold_lower'>;
  'active-defrag-threshold-upper': Setter<number, 'engine.defrag.settings.threshold_upper'>;
  'active-defrag-cycle-min': Setter<number, 'engine.defrag.settings.cycle_min'>;
  'active-defrag-cycle-max': Setter<number, 'engine.defrag.settings.cycle_max'>;
  'active-defrag-cycle-us': Setter<number, 'engine.defrag.settings.cycle_us'>;
  'active-defrag-max-scan-fields': Setter<number, 'engine.defrag.scan.max_fields'>;
  'debug-force-defrag': Setter<boolean, 'engine.defrag.scan.relocator.force'>;
  rdbchecksum: Setter<boolean, 'core.settings.rdb_checksum'>;
  'rdb-key-save-delay': Setter<number, 'core.settings.rdb_key_save_delay_us'>;
  timeout: Setter<number, 'core.settings.timeout_s'>;
  'tcp-keepalive': Setter<number, 'core.settings.tcp_keepalive_s'>;
  'io-threads': Setter<number, 'core.settings.io_threads'>;
  'io-threads-always-active': Setter<boolean, 'core.settings.io_threads_always_active'>;
  'busy-poll-us': Setter<number, 'core.settings.busy_poll_us'>;
  'command-slice-threshold': Setter<number, 'core.settings.slice_threshold'>;
  'prefetch-batch-max-size': Setter<number, 'core.settings.prefetch_batch_max_size'>;
  'min-string-size-avoid-copy-reply': Setter<number, 'core.settings.min_string_size_avoid_copy_reply'>;
  'min-string-size-avoid-copy-reply-threaded': Setter<
    number,
    'core.settings.min_string_size_avoid_copy_reply_threaded'
  >;
  'min-io-threads-avoid-copy-reply': Setter<number, 'core.settings.min_io_threads_avoid_copy_reply'>;
  'repl-disable-tcp-nodelay': Setter<boolean, 'core.settings.repl_disable_tcp_nodelay'>;
  'max-new-connections-per-cycle': Setter<number, 'core.settings.max_new_connections_per_cycle'>;
  'max-new-tls-connections-per-cycle': Setter<number, 'core.settings.max_new_tls_connections_per_cycle'>;
  'active-expire-effort': Setter<number, 'core.settings.active_expire_effort'>;
  'client-default-resp': Setter<number, 'core.settings.client_default_resp'>;
  'min-replicas-to-write': Setter<number, 'core.settings.min_replicas_to_write'>;
  'min-replicas-max-lag': Setter<number, 'core.settings.min_replicas_max_lag_s'>;
  'durable-replication-buffer-limit': Setter<number, 'core.settings.durable_buffer_limit'>;
  'tls-cluster': Setter<boolean, 'core.settings.tls_cluster'>;
  'protected-mode': Setter<boolean, 'core.settings.protected_mode'>;
  'latency-tracking': Setter<boolean, 'core.settings.latency_tracking'>;
  activerehashing: Setter<boolean, 'core.settings.activerehashing'>;
  'commandlog-execution-slower-than': Setter<number, 'core.settings.commandlog_execution_slower_than_us'>;
  'commandlog-request-larger-than': Setter<number, 'core.settings.commandlog_request_larger_than'>;
  'commandlog-reply-larger-than': Setter<number, 'core.settings.commandlog_reply_larger_than'>;
  'commandlog-slow-execution-max-len': Setter<number, 'core.settings.commandlog_slow_max_len'>;
  'commandlog-large-request-max-len': Setter<number, 'core.settings.commandlog_large_request_max_len'>;
  'commandlog-large-reply-max-len': Setter<number, 'core.settings.commandlog_large_reply_max_len'>;
  'hide-user-data-from-log': Setter<boolean, 'core.settings.hide_user_data_from_log'>;
  'lazyfree-lazy-user-del': Setter<boolean, 'core.settings.lazyfree_lazy_user_del'>;
  'lazyfree-lazy-user-flush': Setter<boolean, 'core.settings.lazyfree_lazy_user_flush'>;
  'maxmemory-clients': Setter<number, 'core.settings.maxmemory_clients'>;
  'maxmemory-samples': Setter<number, 'core.settings.maxmemory_samples'>;
  'maxmemory-eviction-tenacity': Setter<number, 'core.settings.maxmemory_eviction_tenacity'>;
  'lazyfree-lazy-eviction': Setter<boolean, 'core.settings.lazyfree_lazy_eviction'>;
  'cluster-allow-reads-when-down': Setter<boolean, 'core.settings.cluster_allow_reads_when_down'>;
  'cluster-allow-pubsubshard-when-down': Setter<boolean, 'core.settings.cluster_allow_pubsubshard_when_down'>;
  'replica-serve-stale-data': Setter<boolean, 'core.settings.replica_serve_stale_data'>;
  'replica-ignore-disk-write-errors': Setter<boolean, 'core.settings.replica_ignore_disk_write_errors'>;
  'dual-channel-replication-enabled': Setter<boolean, 'core.settings.dual_channel'>;
  'repl-diskless-sync': Setter<boolean, 'core.settings.diskless_sync'>;
  appendonly: Setter<boolean, 'core.settings.aof_enabled'>;
  'replica-ignore-maxmemory': Setter<boolean, 'core.settings.replica_ignore_maxmemory'>;
  'extended-redis-compatibility': Setter<boolean, 'core.settings.extended_redis_compat'>;
  'availability-zone': Setter<string, 'core.settings.availability_zone'>;
  'key-load-delay': Setter<number, 'core.settings.load_pace.key_delay_us'>;
  'loading-process-events-interval-bytes': Setter<number, 'core.settings.load_pace.event_bytes'>;
  'notify-keyspace-events': Setter<number, 'core.keyspace.interest_notify'>;
  'tracking-table-max-keys': Setter<number, 'core.tracking.max_keys'>;
  'no-appendfsync-on-rewrite': Setter<boolean, 'engine.aof.no_appendfsync_on_rewrite'>;
  'aof-timestamp-enabled': Setter<boolean, 'engine.aof.timestamps'>;
  'lazyfree-lazy-expire': Setter<boolean, 'core.keyspace.lazyfree_expire'>;
  'lazyfree-lazy-server-del': Setter<boolean, 'core.keyspace.lazyfree_server_del'>;
  'lfu-log-factor': Setter<number, 'core.keyspace.lfu_log_factor'>;
  'lfu-decay-time': Setter<number, 'core.keyspace.lfu_decay_minutes'>;
  'repl-backlog-size': Setter<number, 'core.replication.backlog_size'>;
  'replica-read-only': Setter<boolean, 'core.keyspace.replica_read_only'>;
  'snapshot-memory-limit'(bytes: Uint64): void;
  'repl-throttling-enabled': Setter<boolean, 'engine.throttle.enabled'>;
  rdbcompression(codec: string): void;
  'rdb-version-check'(check: VersionCheck): void;
  appendfsync(policy: FsyncPolicy): void;
  'latency-monitor-threshold'(ms: number): void;
  'enable-debug-command'(access: CommandAccess): void;
  'enable-module-command'(access: CommandAccess): void;
  maxmemory(bytes: number): void;
  'maxmemory-policy'(policy: string): void;
  'cluster-slot-stats-enabled'(enabled: boolean): void;
  'propagation-error-behavior'(behavior: PropagationErrorBehavior): void;
  loglevel(level: LogThreshold): void;
  'import-mode'(enabled: boolean): void;
}
