/** The sections of INFO and their fields, in Valkey's order and by Valkey's names. No field visits keys or idle clients. */

import { arch, machine, release, totalmem, type } from 'node:os';
import type { InfoField } from '../base/info-field.js';
import { BUILD, REDIS_VERSION, RELEASE_STAGE, VALKEY_VERSION } from '../base/version.js';
import { formatDouble } from '../config/numbers.js';
import { openAddon } from '../native/addon.js';
import type { LoadFigures } from '../native/rdb.js';
import type { NativeStats, PausedClients } from '../native/stats.js';
import { humanBytes, ratio, safeName, seconds, twoDecimals } from './format.js';
import { ALLOCATOR, memoryFigures } from './memory.js';
import { notApplicable } from './not-applicable.js';
import type { ObservedServer } from './source.js';

export interface InfoSection {
  /** What it is asked for by, in lower case. */
  readonly names: readonly string[];
  readonly title: string;
  /** Shown only when it is asked for by name. */
  readonly hidden?: boolean;
  readonly fields: (server: ObservedServer, stats: NativeStats) => InfoField[];
}

/** In the order in which INFO shows them. */
export const infoSections: readonly InfoSection[] = [
  { names: ['server'], title: 'Server', fields: serverFields },
  { names: ['tls'], title: 'TLS', fields: tlsFields },
  { names: ['clients'], title: 'Clients', fields: clientFields },
  { names: ['memory'], title: 'Memory', fields: memoryFields },
  { names: ['persistence'], title: 'Persistence', fields: persistenceFields },
  { names: ['stats'], title: 'Stats', fields: statsFields },
  { names: ['replication'], title: 'Replication', fields: replicationFields },
  { names: ['cpu'], title: 'CPU', fields: cpuFields },
  { names: ['module_list', 'modules'], title: 'Modules', fields: () => [] },
  { names: ['commandstats'], title: 'Commandstats', fields: commandFields },
  { names: ['errorstats'], title: 'Errorstats', fields: errorFields },
  { names: ['latencystats'], title: 'Latencystats', fields: latencyFields },
  { names: ['cluster'], title: 'Cluster', fields: clusterFields },
  { names: ['cluster_info'], title: 'Cluster Info', fields: clusterInfoFields },
  { names: ['scriptingengines'], title: 'Scripting Engines', fields: scriptingFields },
  { names: ['keyspace'], title: 'Keyspace', fields: keyspaceFields },
  { names: ['debug'], title: 'Debug', hidden: true, fields: debugFields },
];

const OS = `${type()} ${release()} ${machine()}`;
const SYSTEM_MEMORY = totalmem();
const ARCH_BITS = /64|s390x/.test(arch()) ? 64 : 32;
let platform: { clock: string; compiler: string } | undefined;

function serverFields(server: ObservedServer, stats: NativeStats): InfoField[] {
  const { config } = server;
  platform ??= { clock: openAddon().clockName(), compiler: openAddon().compilerVersion() };
  const uptime = Math.floor(server.uptimeMs / 1000);
  const hz = config.int('hz');
  const fields: InfoField[] = [
    ['redis_version', REDIS_VERSION],
    ['server_name', 'valkey'],
    ['valkey_version', VALKEY_VERSION],
    ['valkey_release_stage', RELEASE_STAGE],
    ['redis_git_sha1', BUILD.sha],
    ['redis_git_dirty', BUILD.dirty ? 1 : 0],
    ['redis_build_id', BUILD.id],
    [
      config.bool('extended-redis-compatibility') ? 'redis_mode' : 'server_mode',
      config.bool('cluster-enabled') ? 'cluster' : 'standalone',
    ],
    ['os', OS],
    ['arch_bits', ARCH_BITS],
    ['monotonic_clock', platform.clock],
    ['multiplexing_api', 'epoll'],
    ['gcc_version', platform.compiler],
    ['process_id', process.pid],
    ['process_supervised', server.supervised],
    ['run_id', server.runId],
    ['tcp_port', server.port !== 0 ? server.port : config.int('tls-port')],
    ['server_time_usec', stats.server_time_usec],
    ['uptime_in_seconds', uptime],
    ['uptime_in_days', Math.floor(uptime / 86400)],
    ['hz', hz],
    ['configured_hz', hz],
    ['clients_hz', hz],
    ['lru_clock', stats.lru_clock],
    ['executable', server.executable],
    ['config_file', config.file ?? ''],
    ['io_threads_active', stats.io_threads_active],
    ['availability_zone', config.str('availability-zone')],
  ];
  if (server.shutdownRemainingMs !== null)
    fields.push(['shutdown_in_milliseconds', server.shutdownRemainingMs]);
  const addresses = config.value('bind').map((address) => `,bind=${address}`);
  if (server.port !== 0) fields.push(['listener0', `name=tcp${addresses.join('')},port=${server.port}`]);
  const path = config.str('unixsocket');
  if (path !== '') fields.push(['listener1', `name=unix,bind=${path}`]);
  const tlsPort = config.int('tls-port');
  if (tlsPort !== 0) fields.push(['listener2', `name=tls${addresses.join('')},port=${tlsPort}`]);
  return fields;
}

function tlsFields({ tls }: ObservedServer): InfoField[] {
  const { certificates } = tls;
  return (['server', 'client', 'ca'] as const).flatMap((owner): InfoField[] => {
    const facts = certificates[owner];
    return [
      [`tls_${owner}_cert_serial`, facts?.serial ?? 'none'],
      [
        `tls_${owner}_cert_expires_in_seconds`,
        facts === null ? 0 : Math.floor((facts.expires - Date.now()) / 1000),
      ],
    ];
  });
}

/** What pauses most clients for longest. A slot migration pauses writes, to its slots only. */
function pausedClients({ cluster }: ObservedServer, { paused }: NativeStats): PausedClients {
  const left = cluster?.migrations.pauseLeft ?? null;
  if (left === null || paused.actions === 'all') return paused;
  if (paused.actions !== 'none' && paused.timeoutMs >= left) return paused;
  return { reason: 'slot_migration_in_progress', actions: 'write', timeoutMs: left };
}

function clientFields(server: ObservedServer, stats: NativeStats): InfoField[] {
  const { config, cluster } = server;
  const paused = pausedClients(server, stats);
  return [
    ['connected_clients', stats.connected_clients],
    ['cluster_connections', cluster?.linkCount ?? 0],
    ['maxclients', config.int('maxclients')],
    ['client_recent_max_input_buffer', stats.client_recent_max_input_buffer],
    ['client_recent_max_output_buffer', stats.client_recent_max_output_buffer],
    ['blocked_clients', stats.blocked_clients],
    ['tracking_clients', stats.tracking_clients],
    ['pubsub_clients', stats.pubsub_clients],
    ['watching_clients', stats.watching_clients],
    ['clients_in_timeout_table', stats.clients_in_timeout_table],
    ['total_watched_keys', stats.total_watched_keys],
    ['total_blocking_keys', stats.total_blocking_keys],
    ['total_blocking_keys_on_nokey', stats.total_blocking_keys_on_nokey],
    ['paused_reason', paused.reason],
    ['paused_actions', paused.actions],
    ['paused_timeout_milliseconds', paused.timeoutMs],
  ];
}

function memoryFields(server: ObservedServer, stats: NativeStats): InfoField[] {
  const m = memoryFigures(server);
  const { config } = server;
  const maxmemory = config.int('maxmemory');
  const { scripts, functions, retained } = server.programs;
  const { code } = retained;
  const variables = functions.count > 0 ? retained.measured : 0;
  const vm = { scripts: code.script.compiled, functions: code.function.compiled + variables };
  return [
    ['used_memory', m.used],
    ['used_memory_human', humanBytes(m.used)],
    ['used_memory_rss', m.rss],
    ['used_memory_rss_human', humanBytes(m.rss)],
    ['used_memory_peak', m.peak],
    ['used_memory_peak_human', humanBytes(m.peak)],
    ['used_memory_peak_perc', `${twoDecimals(m.peakPercent)}%`],
    ['used_memory_overhead', m.overhead],
    ['used_memory_startup', m.startup],
    ['used_memory_dataset', m.dataset],
    ['used_memory_dataset_perc', `${twoDecimals(m.datasetPercent)}%`],
    ['allocator_allocated', m.allocated],
    ['allocator_active', m.active],
    ['allocator_resident', m.resident],
    notApplicable('allocator_muzzy'),
    ['total_system_memory', SYSTEM_MEMORY],
    ['total_system_memory_human', humanBytes(SYSTEM_MEMORY)],
    ['used_memory_lua', vm.scripts],
    ['used_memory_vm_eval', vm.scripts],
    ['used_memory_lua_human', humanBytes(vm.scripts)],
    ['used_memory_scripts_eval', code.script.source],
    ['number_of_cached_scripts', scripts.size],
    ['number_of_functions', functions.count],
    ['number_of_libraries', functions.libraries.length],
    ['used_memory_vm_functions', vm.functions],
    ['used_memory_vm_total', vm.scripts + vm.functions],
    ['used_memory_vm_total_human', humanBytes(vm.scripts + vm.functions)],
    ['used_memory_functions', code.function.source],
    ['used_memory_scripts', code.script.source + code.function.source],
    ['used_memory_scripts_human', humanBytes(code.script.source + code.function.source)],
    ['maxmemory', maxmemory],
    ['maxmemory_human', humanBytes(maxmemory)],
    ['maxmemory_policy', config.choice('maxmemory-policy')],
    ['allocator_frag_ratio', twoDecimals(m.allocatorFragmentation.ratio)],
    ['allocator_frag_bytes', m.allocatorFragmentation.bytes],
    ['allocator_rss_ratio', twoDecimals(m.allocatorRss.ratio)],
    ['allocator_rss_bytes', m.allocatorRss.bytes],
    ['rss_overhead_ratio', twoDecimals(m.rssOverhead.ratio)],
    ['rss_overhead_bytes', m.rssOverhead.bytes],
    ['mem_fragmentation_ratio', twoDecimals(m.fragmentation.ratio)],
    ['mem_fragmentation_bytes', m.fragmentation.bytes],
    ['mem_not_counted_for_evict', stats.mem_not_counted_for_evict],
    ['mem_snapshots', stats.mem_snapshots],
    ['snapshot_spilled_bytes', stats.snapshot_spilled_bytes],
    ['mem_replication_backlog', m.backlog],
    ['mem_total_replication_buffers', m.replicationBuffers],
    ['mem_replicas_repl_buffer', m.pendingStream],
    ['mem_clients_slaves', m.clientsReplica],
    ['mem_clients_normal', m.clientsNormal],
    ['mem_cluster_links', m.clusterLinks],
    ['mem_cluster_slot_import', m.slotImports],
    ['mem_cluster_slot_export', m.slotExports],
    ['mem_aof_buffer', m.aofBuffer],
    ['mem_allocator', ALLOCATOR],
    ['mem_overhead_db_hashtable_rehashing', m.tablesRehashing],
    ['active_defrag_running', server.native.memory.defragStats().cpuPercent],
    ['lazyfree_pending_objects', stats.lazyfree_pending_objects],
    ['lazyfreed_objects', stats.lazyfreed_objects],
  ];
}

function persistenceFields(
  { aof, cluster, config, native, rdb }: ObservedServer,
  stats: NativeStats,
): InfoField[] {
  const figure = aof.figures;
  const load = native.rdb.loading();
  const saves = rdb.figures;
  const exporting = cluster?.migrations.jobs.some(({ state }) => state === 'snapshotting');
  const fields: InfoField[] = [
    ['loading', load.active ? 1 : 0],
    ['async_loading', load.aside ? 1 : 0],
    ['current_cow_peak', stats.mem_snapshots_peak],
    ['current_cow_size', stats.mem_snapshots],
    notApplicable('current_cow_size_age'),
    [
      'current_fork_perc',
      twoDecimals(ratio(100 * stats.current_save_keys_processed, stats.current_save_keys_total)),
    ],
    ['current_save_keys_processed', stats.current_save_keys_processed],
    ['current_save_keys_total', stats.current_save_keys_total],
    ['rdb_changes_since_last_save', stats.dirty],
    ['rdb_bgsave_in_progress', saves.running ? 1 : 0],
    ['rdb_last_save_time', saves.lastSave],
    ['rdb_last_bgsave_status', saves.lastOk ? 'ok' : 'err'],
    ['rdb_last_bgsave_time_sec', saves.lastSeconds],
    ['rdb_current_bgsave_time_sec', saves.currentSeconds],
    ['rdb_saves', saves.saves],
    ['rdb_last_cow_size', stats.rdb_last_cow_size],
    ['rdb_last_load_keys_expired', load.keysExpired],
    ['rdb_last_load_keys_loaded', load.keysLoaded],
    ['aof_enabled', figure.enabled ? 1 : 0],
    ['aof_rewrite_in_progress', figure.rewriting ? 1 : 0],
    ['aof_rewrite_scheduled', figure.scheduled ? 1 : 0],
    ['aof_last_rewrite_time_sec', figure.lastRewriteSeconds],
    ['aof_current_rewrite_time_sec', figure.currentRewriteSeconds],
    ['aof_last_bgrewrite_status', figure.lastRewriteOk ? 'ok' : 'err'],
    ['aof_rewrites', figure.rewrites],
    ['aof_rewrites_consecutive_failures', figure.failures],
    ['aof_last_write_status', figure.writeOk ? 'ok' : 'err'],
    ['aof_last_cow_size', stats.aof_last_cow_size],
    notApplicable('module_fork_in_progress'),
    notApplicable('module_fork_last_cow_size'),
    ['slot_migration_fork_in_progress', exporting ? 1 : 0],
  ];
  if (config.bool('appendonly')) {
    fields.push(
      ['aof_current_size', figure.currentSize],
      ['aof_base_size', figure.baseSize],
      ['aof_pending_rewrite', figure.scheduled ? 1 : 0],
      ['aof_buffer_length', figure.bufferLength],
      ['aof_pending_bio_fsync', figure.pendingSyncs],
      ['aof_delayed_fsync', figure.delayedSyncs],
    );
  }
  if (load.active || load.aside) fields.push(...loadingFields(load));
  return fields;
}

/** Progress is that of the file, or, where its length is not known, of the memory that its writer had in use. */
function loadingFields(load: LoadFigures): InfoField[] {
  let percent = 0;
  let remaining = 1;
  const all = load.totalBytes !== 0 ? load.totalBytes : load.usedMemory;
  if (all !== 0) {
    percent = (load.loadedBytes / all) * 100;
    remaining = all - load.loadedBytes;
  }
  if (load.totalBytes === 0) {
    percent = Math.min(percent, 99.99);
    remaining = Math.max(remaining, 1);
  }
  const elapsed = Math.floor(Date.now() / 1000) - load.startTime;
  const eta = elapsed <= 0 ? 1 : Math.floor((elapsed * remaining) / (load.loadedBytes + 1));
  return [
    ['loading_start_time', load.startTime],
    ['loading_total_bytes', load.totalBytes],
    ['loading_rdb_used_mem', load.usedMemory],
    ['loading_loaded_bytes', load.loadedBytes],
    ['loading_loaded_perc', twoDecimals(percent)],
    ['loading_eta_seconds', eta],
  ];
}

function statsFields({ native, rdb, replication, programs }: ObservedServer, s: NativeStats): InfoField[] {
  const saves = rdb.figures;
  const syncs = replication.primarySide.figures;
  const defrag = native.memory.defragStats();
  const kbps = (bytes: number) => twoDecimals(bytes / 1024);
  return [
    ['total_connections_received', s.total_connections_received],
    ['total_commands_processed', s.total_commands_processed],
    ['instantaneous_ops_per_sec', s.instantaneous_ops_per_sec],
    ['total_net_input_bytes', s.total_net_input_bytes],
    ['total_net_output_bytes', s.total_net_output_bytes],
    ['total_net_repl_input_bytes', s.total_net_repl_input_bytes],
    ['total_net_repl_output_bytes', s.total_net_repl_output_bytes],
    ['total_net_cluster_slot_import_bytes', s.total_net_cluster_slot_import_bytes],
    ['total_net_cluster_slot_export_bytes', s.total_net_cluster_slot_export_bytes],
    ['instantaneous_input_kbps', kbps(s.instantaneous_input_bytes)],
    ['instantaneous_output_kbps', kbps(s.instantaneous_output_bytes)],
    ['instantaneous_input_repl_kbps', kbps(s.instantaneous_input_repl_bytes)],
    ['instantaneous_output_repl_kbps', kbps(s.instantaneous_output_repl_bytes)],
    ['rejected_connections', s.rejected_connections],
    ['sync_full', syncs.full],
    ['sync_partial_ok', syncs.partialOk],
    ['sync_partial_err', syncs.partialFailed],
    ['expired_keys', s.expired_keys],
    ['expired_fields', s.expired_fields],
    ['expired_stale_perc', twoDecimals(s.expired_stale_perc)],
    ['expired_keys_with_volatile_items_stale_perc', twoDecimals(s.hashes_stale_perc)],
    ['expired_time_cap_reached_count', s.expired_time_cap_reached_count],
    ['expire_cycle_cpu_milliseconds', Math.floor(s.expire_cycle_cpu_microseconds / 1000)],
    ['evicted_keys', s.evicted_keys],
    ['evicted_clients', s.evicted_clients],
    ['evicted_scripts', programs.scripts.evicted],
    ['total_eviction_exceeded_time', Math.floor(s.eviction_exceeded_microseconds / 1000)],
    ['current_eviction_exceeded_time', Math.floor(s.eviction_present_exceeded_microseconds / 1000)],
    ['keyspace_hits', s.keyspace_hits],
    ['keyspace_misses', s.keyspace_misses],
    ['pubsub_channels', s.pubsub_channels],
    ['pubsub_patterns', s.pubsub_patterns],
    ['pubsubshard_channels', s.pubsubshard_channels],
    // A snapshot takes the place of a fork.
    ['latest_fork_usec', saves.lastStartUs],
    ['total_forks', saves.walks],
    ['migrate_cached_sockets', s.migrate_cached_sockets],
    ['slave_expires_tracked_keys', s.replica_keys_with_expiry],
    ['active_defrag_hits', defrag.hits],
    ['active_defrag_misses', defrag.misses],
    ['active_defrag_key_hits', defrag.keyHits],
    ['active_defrag_key_misses', defrag.keyMisses],
    ['total_active_defrag_time', defrag.totalMs],
    ['current_active_defrag_time', defrag.currentMs],
    ['tracking_total_keys', s.tracking_total_keys],
    ['tracking_total_items', s.tracking_total_items],
    ['tracking_total_prefixes', s.tracking_total_prefixes],
    ['unexpected_error_replies', s.unexpected_error_replies],
    ['total_error_replies', s.total_error_replies],
    ['dump_payload_sanitizations', s.dump_payload_sanitizations],
    ['total_reads_processed', s.total_reads_processed],
    ['total_writes_processed', s.total_writes_processed],
    ['io_threaded_reads_processed', s.io_threaded_reads_processed],
    ['io_threaded_writes_processed', s.io_threaded_writes_processed],
    notApplicable('io_threaded_freed_objects'),
    notApplicable('io_threaded_accept_processed'),
    notApplicable('io_threaded_poll_processed'),
    ['io_threaded_total_prefetch_batches', s.prefetch_batches],
    ['io_threaded_total_prefetch_entries', s.prefetch_entries],
    ['client_query_buffer_limit_disconnections', s.client_query_buffer_limit_disconnections],
    ['client_output_buffer_limit_disconnections', s.client_output_buffer_limit_disconnections],
    notApplicable('reply_buffer_shrinks'),
    notApplicable('reply_buffer_expands'),
    ['eventloop_cycles', s.eventloop_cycles],
    ['eventloop_duration_sum', s.eventloop_duration_sum],
    ['eventloop_duration_cmd_sum', s.eventloop_duration_cmd_sum],
    ['instantaneous_eventloop_cycles_per_sec', s.instantaneous_eventloop_cycles_per_sec],
    ['instantaneous_eventloop_duration_usec', s.instantaneous_eventloop_duration_usec],
    ['acl_access_denied_auth', s.acl_access_denied_auth],
    ['acl_access_denied_cmd', s.acl_access_denied_cmd],
    ['acl_access_denied_key', s.acl_access_denied_key],
    ['acl_access_denied_channel', s.acl_access_denied_channel],
    ['acl_access_denied_tls_cert', s.acl_access_denied_tls_cert],
    ['acl_access_denied_db', s.acl_access_denied_db],
  ];
}

function replicationFields({ replication }: ObservedServer): InfoField[] {
  return replication.infoFields();
}

function cpuFields(_server: ObservedServer, stats: NativeStats): InfoField[] {
  const [system, user, childrenSystem, childrenUser, threadSystem, threadUser] = openAddon().cpuUsage();
  return [
    ['used_cpu_sys', seconds(system)],
    ['used_cpu_user', seconds(user)],
    ['used_cpu_sys_children', seconds(childrenSystem)],
    ['used_cpu_user_children', seconds(childrenUser)],
    ['used_cpu_sys_main_thread', seconds(threadSystem)],
    ['used_cpu_user_main_thread', seconds(threadUser)],
    ['used_active_time_main_thread', seconds(stats.used_active_time_us)],
    ...stats.io_threads_active_us.map(
      (us, i): InfoField => [`used_active_time_io_thread_${i + 1}`, seconds(us)],
    ),
  ];
}

function commandFields({ native }: ObservedServer): InfoField[] {
  return native.stats.commands().map(({ name, calls, usec, rejected, failed }) => {
    const perCall = twoDecimals(ratio(usec, calls));
    return [
      `cmdstat_${safeName(name)}`,
      `calls=${calls},usec=${usec},usec_per_call=${perCall},rejected_calls=${rejected},failed_calls=${failed}`,
    ];
  });
}

function errorFields(_server: ObservedServer, stats: NativeStats): InfoField[] {
  return stats.errors.map(([code, count]) => [`errorstat_${safeName(code)}`, `count=${count}`]);
}

function latencyFields({ config, native }: ObservedServer): InfoField[] {
  if (!config.bool('latency-tracking')) return [];
  const percentiles = config.value('latency-tracking-info-percentiles');
  const labels = percentiles.map((percentile) => formatDouble(percentile));
  return native.stats.percentiles(percentiles).map(({ name, nanoseconds }) => {
    const shown = nanoseconds.map((ns, i) => `p${labels[i]}=${(ns / 1000).toFixed(3)}`);
    return [`latency_percentiles_usec_${safeName(name)}`, shown.join(',')];
  });
}

function clusterFields({ config }: ObservedServer): InfoField[] {
  return [['cluster_enabled', config.bool('cluster-enabled') ? 1 : 0]];
}

/** CLUSTER INFO */
function clusterInfoFields({ cluster }: ObservedServer): InfoField[] {
  const lines = cluster?.bus.views.info().split('\r\n') ?? [];
  return lines.filter((line) => line !== '').map((line) => line.split(':', 2) as [string, string]);
}

/** An engine's memory is its compiled code, and its overhead the sources. */
function scriptingFields({ config, programs: { functions, retained } }: ObservedServer): InfoField[] {
  const { script, function: library } = retained.code;
  const engines = functions.engines.filter(
    ({ name }) => name !== 'JS' || config.bool('js-functions-enabled'),
  );
  return [
    ['engines_count', engines.length],
    ['engines_total_used_memory', script.compiled + library.compiled],
    ['engines_total_memory_overhead', script.source + library.source],
    ...engines.map((engine, i): InfoField => {
      const sizes = functions.libraries.filter((one) => one.engine === engine).map(({ size }) => size);
      if (engine.name === 'LUA') sizes.push(script);
      const used = sizes.reduce((sum, { compiled }) => sum + compiled, 0);
      const overhead = sizes.reduce((sum, { source }) => sum + source, 0);
      return [
        `engine_${i}`,
        `name=${engine.name},module=built-in,used_memory=${used},memory_overhead=${overhead}`,
      ];
    }),
  ];
}

function keyspaceFields({ native }: ObservedServer): InfoField[] {
  return native.stats
    .keyspace()
    .map(({ db, keys, expires, averageTtlMs, hashesWithFieldExpiry }) => [
      `db${db}`,
      `keys=${keys},expires=${expires},avg_ttl=${averageTtlMs},keys_with_volatile_items=${hashesWithFieldExpiry}`,
    ]);
}

function debugFields(_server: ObservedServer, s: NativeStats): InfoField[] {
  return [
    ['eventloop_duration_aof_sum', s.eventloop_duration_aof_sum],
    ['eventloop_duration_cron_sum', s.eventloop_duration_cron_sum],
    ['eventloop_duration_max', s.eventloop_duration_max],
    ['eventloop_cmd_per_cycle_max', s.eventloop_cmd_per_cycle_max],
    notApplicable('io_threaded_reads_pending'),
    notApplicable('io_threaded_writes_pending'),
  ];
}
