/**
 * The sections of INFO and their fields, in Valkey's order and by Valkey's names. No field visits keys or idle clients.
 * not-applicable.ts explains the fields that are always 0.
 *
 * Monitoring calls INFO too seldom for V8 to optimize it, so native counters are formatted natively
 * (native/addon/bindings/info.cc), and the other fields by templates, which are cheap to interpret.
 */

import { arch, machine, release, totalmem, type } from 'node:os';
import { escapeListValue } from '../base/bytes.js';
import type { InfoField } from '../base/info-field.js';
import { BUILD, KVASIR_VERSION, RELEASE_STAGE, VALKEY_VERSION } from '../base/version.js';
import { BUILT_IN_MODULES } from '../commands/modules.js';
import { formatDouble } from '../config/numbers.js';
import { openAddon } from '../native/addon.js';
import { detach } from '../native/joined.js';
import type { LoadStats } from '../native/rdb.js';
import type { NativeStats } from '../native/stats.js';
import {
  cached,
  fieldFormatter,
  formatFields,
  humanBytes,
  ratio,
  remembered,
  twoDecimals,
} from './format.js';
import type { ObservedServer } from './source.js';

export interface InfoSection {
  /** The arguments of INFO that select this section, in lower case. */
  readonly names: readonly string[];
  readonly title: string;
  /** Shown only when it is asked for by name. */
  readonly hidden?: boolean;
  /** While this is false, the section is shown only when it is asked for by name. */
  readonly inUse?: (server: ObservedServer) => boolean;
  /** Lines of `name:value`, each with its CRLF. */
  readonly fields: (server: ObservedServer, stats: NativeStats) => string;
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
  { names: ['cpu'], title: 'CPU', fields: ({ native }) => native.info.cpu() },
  { names: ['module_list', 'modules'], title: 'Modules', fields: () => MODULE_FIELDS },
  { names: ['commandstats'], title: 'Commandstats', fields: ({ native }) => native.info.commands() },
  { names: ['errorstats'], title: 'Errorstats', fields: ({ native }) => native.info.errors() },
  { names: ['latencystats'], title: 'Latencystats', fields: latencyFields },
  { names: ['cluster'], title: 'Cluster', fields: clusterFields },
  { names: ['cluster_info'], title: 'Cluster Info', fields: clusterInfoFields },
  {
    names: ['group'],
    title: 'Group',
    inUse: ({ group }) => Boolean(group),
    fields: ({ group }) => formatFields(group?.infoFields() ?? []),
  },
  {
    names: ['users'],
    title: 'Users',
    inUse: ({ users }) => users?.isInUse === true,
    fields: ({ users }) => formatFields(users?.infoFields() ?? []),
  },
  {
    names: ['backup'],
    title: 'Backup',
    inUse: ({ config }) => config.str('backup-to') !== '',
    fields: ({ backup }) => formatFields(backup?.infoFields() ?? []),
  },
  {
    names: ['tier'],
    title: 'Tier',
    inUse: ({ config }) => config.str('tier-dir') !== '',
    fields: ({ native }) => native.tier.info(),
  },
  {
    names: ['compression'],
    title: 'Compression',
    inUse: ({ config }) => config.choice('value-compression') !== 'no',
    fields: ({ config, native }) =>
      `value_compression:${config.choice('value-compression')}\r\n${native.compression.info()}`,
  },
  { names: ['scriptingengines'], title: 'Scripting Engines', fields: scriptingFields },
  { names: ['hotkeys'], title: 'Hotkeys', fields: ({ native }) => native.info.hotKeys() },
  {
    names: ['search'],
    title: 'Search',
    inUse: ({ native }) => native.info.hasSearchIndexes(),
    fields: ({ native }) => native.info.search(),
  },
  // Valkey's clients detect search by this heading in INFO modules.
  {
    names: ['search_index_stats', 'modules'],
    title: 'search_index_stats',
    hidden: true,
    fields: ({ native }) => native.info.search(),
  },
  { names: ['keyspace'], title: 'Keyspace', fields: ({ native }) => native.info.keyspace() },
  { names: ['dbstats'], title: 'Dbstats', fields: ({ native }) => native.info.databases() },
  { names: ['metrics'], title: 'Metrics', hidden: true, fields: metricsFields },
  { names: ['debug'], title: 'Debug', hidden: true, fields: ({ native }) => native.info.debug() },
];

/** What a scrape would otherwise need CONFIG GET and SLOWLOG GET for, which show passwords and values. */
function metricsFields({ config, native }: ObservedServer): string {
  const [id = 0, , usec = 0] = native.commandlog.get(0, 1)[0] ?? [];
  const databases = config.int(config.bool('cluster-enabled') ? 'cluster-databases' : 'databases');
  return `databases:${databases}\r\nslowlog_last_id:${id}\r\nslowlog_last_usec:${usec}\r\n`;
}

const VERSION_FIELDS = `\
server_name:valkey\r
valkey_version:${VALKEY_VERSION}\r
valkey_release_stage:${RELEASE_STAGE}\r
kvasir_version:${KVASIR_VERSION}\r
redis_git_sha1:${BUILD.sha}\r
redis_git_dirty:${BUILD.dirty ? 1 : 0}\r
redis_build_id:${BUILD.id}\r
`;
const MODULE_FIELDS = BUILT_IN_MODULES.map(
  ({ name, version }) =>
    `module:name=${name},ver=${version},api=1,filters=0,usedby=[],using=[],options=[]\r\n`,
).join('');
const OS = `${type()} ${release()} ${machine()}`;
const SYSTEM_MEMORY = totalmem();
const ARCH_BITS = /64|s390x/.test(arch()) ? 64 : 32;

/** The lines of the server section that change only with the configuration. */
interface ConfiguredLines {
  readonly revision: number;
  readonly beforeTime: string;
  readonly rates: string;
  readonly files: string;
  readonly zone: string;
  readonly listeners: string;
}

const configuredLines = new WeakMap<ObservedServer, ConfiguredLines>();

function serverFields(server: ObservedServer, stats: NativeStats): string {
  let lines = configuredLines.get(server);
  if (lines?.revision !== server.config.revision) {
    lines = formatConfigured(server);
    configuredLines.set(server, lines);
  }
  const uptime = Math.floor(server.uptimeMs / 1000);
  const { shutdownRemainingMs } = server;
  return `\
${lines.beforeTime}server_time_usec:${stats.server_time_usec}\r
uptime_in_seconds:${uptime}\r
uptime_in_days:${Math.floor(uptime / 86400)}\r
${lines.rates}lru_clock:${stats.lru_clock}\r
${lines.files}io_threads_active:${stats.io_threads_active}\r
io_threads:${stats.io_threads}\r
${lines.zone}${shutdownRemainingMs === null ? '' : `shutdown_in_milliseconds:${shutdownRemainingMs}\r\n`}\
${lines.listeners}`;
}

function formatConfigured(server: ObservedServer): ConfiguredLines {
  const { config } = server;
  const hz = config.int('hz');
  const modeField = config.bool('extended-redis-compatibility') ? 'redis_mode' : 'server_mode';
  const beforeTime = `\
redis_version:${server.config.str('reported-redis-version')}\r
${VERSION_FIELDS}${modeField}:${server.cluster === null ? 'standalone' : 'cluster'}\r
os:${OS}\r
arch_bits:${ARCH_BITS}\r
monotonic_clock:${openAddon().clockName()}\r
multiplexing_api:epoll\r
gcc_version:${openAddon().compilerVersion()}\r
process_id:${process.pid}\r
process_supervised:${server.supervised}\r
run_id:${server.runId}\r
tcp_port:${server.port !== 0 ? server.port : config.int('tls-port')}\r
`;
  const files = formatFields([
    ['executable', server.executable],
    ['config_file', config.file ?? ''],
  ]);
  return {
    revision: config.revision,
    beforeTime: detach(beforeTime),
    rates: detach(`hz:${hz}\r\nconfigured_hz:${hz}\r\nclients_hz:${hz}\r\n`),
    files: detach(files),
    zone: detach(formatFields([['availability_zone', config.str('availability-zone')]])),
    listeners: detach(listenerFields(server)),
  };
}

function listenerFields({ config, port }: ObservedServer): string {
  let fields = '';
  const addresses = config
    .value('bind')
    .map((address) => `,bind=${escapeListValue(address)}`)
    .join('');
  if (port !== 0) fields += `listener0:name=tcp${addresses},port=${port}\r\n`;
  const path = config.str('unixsocket');
  if (path !== '') fields += `listener1:name=unix,bind=${escapeListValue(path)}\r\n`;
  const tlsPort = config.int('tls-port');
  if (tlsPort !== 0) fields += `listener2:name=tls${addresses},port=${tlsPort}\r\n`;
  return fields;
}

function tlsFields({ tls }: ObservedServer): string {
  const { certificates } = tls;
  return formatFields(
    (['server', 'server_alt', 'client', 'ca'] as const).flatMap((owner): InfoField[] => {
      const facts = certificates[owner];
      return [
        [`tls_${owner}_cert_serial`, facts?.serial ?? 'none'],
        [
          `tls_${owner}_cert_expires_in_seconds`,
          facts === null ? 0 : Math.floor((facts.expires - Date.now()) / 1000),
        ],
      ];
    }),
  );
}

function clientFields({ native, cluster }: ObservedServer): string {
  return native.info.clients(cluster?.linkCount ?? 0, cluster?.migrations.pauseLeft ?? undefined);
}

function memoryFields({ config, native, replication, cluster, programs }: ObservedServer): string {
  const { scripts, functions, retained } = programs;
  const { script, function: library } = retained.code;
  const lines = scriptAndLimitLines(
    script.source,
    script.compiled,
    library.source,
    library.compiled + (functions.count > 0 ? retained.measured : 0),
    scripts.size,
    functions.count,
    functions.libraries.length,
    config.int('maxmemory'),
    config.choice('maxmemory-policy'),
  );
  const fields = native.info.memory(replication.replicaSide.buffered, cluster?.linkMemory ?? 0, lines);
  const kept = config.value('noeviction-databases');
  const protection = kept.length === 0 ? '' : `noeviction_databases:${kept.join(',')}\r\n`;
  return `${fields}mem_js_heap:${retained.residentHeap}\r\n${protection}`;
}

const scriptAndLimitLines = remembered(
  (
    scriptSource: number,
    scriptVm: number,
    functionSource: number,
    functionVm: number,
    scripts: number,
    functions: number,
    libraries: number,
    maxmemory: number,
    policy: string,
  ) => `\
total_system_memory:${SYSTEM_MEMORY}\r
total_system_memory_human:${humanBytes(SYSTEM_MEMORY)}\r
used_memory_lua:${scriptVm}\r
used_memory_vm_eval:${scriptVm}\r
used_memory_lua_human:${humanBytes(scriptVm)}\r
used_memory_scripts_eval:${scriptSource}\r
number_of_cached_scripts:${scripts}\r
number_of_functions:${functions}\r
number_of_libraries:${libraries}\r
used_memory_vm_functions:${functionVm}\r
used_memory_vm_total:${scriptVm + functionVm}\r
used_memory_vm_total_human:${humanBytes(scriptVm + functionVm)}\r
used_memory_functions:${functionSource}\r
used_memory_scripts:${scriptSource + functionSource}\r
used_memory_scripts_human:${humanBytes(scriptSource + functionSource)}\r
maxmemory:${maxmemory}\r
maxmemory_human:${humanBytes(maxmemory)}\r
maxmemory_policy:${policy}\r
`,
);

function persistenceFields(
  { aof, cluster, config, journal, native, rdb }: ObservedServer,
  stats: NativeStats,
): string {
  const aofStats = aof.stats;
  const load = native.rdb.loading();
  const saves = rdb.stats;
  const exporting = cluster?.migrations.jobs.some(({ state }) => state === 'snapshotting');
  let fields = cached`\
loading:${load.active ? 1 : 0}\r
async_loading:${load.aside ? 1 : 0}\r
current_cow_peak:${stats.mem_snapshots_peak}\r
current_cow_size:${stats.mem_snapshots}\r
current_cow_size_age:0\r
current_fork_perc:${twoDecimals(ratio(100 * stats.current_save_keys_processed, stats.current_save_keys_total))}\r
current_save_keys_processed:${stats.current_save_keys_processed}\r
current_save_keys_total:${stats.current_save_keys_total}\r
`;
  fields += `rdb_changes_since_last_save:${stats.dirty}\r\n`;
  fields += cached`\
rdb_bgsave_in_progress:${saves.running ? 1 : 0}\r
rdb_current_bgsave_type:${saves.running ? 'forkless' : 'none'}\r
rdb_last_bgsave_type:${saves.lastSeconds >= 0 ? 'forkless' : 'none'}\r
rdb_last_save_time:${saves.lastSave}\r
rdb_last_bgsave_status:${saves.lastOk ? 'ok' : 'err'}\r
rdb_last_bgsave_time_sec:${saves.lastSeconds}\r
rdb_current_bgsave_time_sec:${saves.currentSeconds}\r
rdb_saves:${saves.saves}\r
rdb_saves_consecutive_given_up:${saves.givenUp}\r
rdb_last_cow_size:${stats.rdb_last_cow_size}\r
rdb_last_load_keys_expired:${load.keysExpired}\r
rdb_last_load_keys_loaded:${load.keysLoaded}\r
aof_enabled:${aofStats.enabled ? 1 : 0}\r
aof_rewrite_in_progress:${aofStats.rewriting ? 1 : 0}\r
aof_rewrite_scheduled:${aofStats.scheduled ? 1 : 0}\r
aof_last_rewrite_time_sec:${aofStats.lastRewriteSeconds}\r
aof_current_rewrite_time_sec:${aofStats.currentRewriteSeconds}\r
aof_last_bgrewrite_status:${aofStats.lastRewriteOk ? 'ok' : 'err'}\r
aof_rewrites:${aofStats.rewrites}\r
aof_rewrites_consecutive_failures:${aofStats.failures}\r
aof_last_write_status:${aofStats.writeOk ? 'ok' : 'err'}\r
aof_last_cow_size:${stats.aof_last_cow_size}\r
module_fork_in_progress:0\r
module_fork_last_cow_size:0\r
slot_migration_fork_in_progress:${exporting ? 1 : 0}\r
`;
  if (config.bool('appendonly')) {
    fields += `\
aof_current_size:${aofStats.currentSize}\r
aof_base_size:${aofStats.baseSize}\r
aof_pending_rewrite:${aofStats.scheduled ? 1 : 0}\r
aof_buffer_length:${aofStats.bufferLength}\r
aof_pending_bio_fsync:${aofStats.pendingSyncs}\r
aof_delayed_fsync:${aofStats.delayedSyncs}\r
`;
  }
  fields += formatFields(journal?.infoFields() ?? []);
  if (load.active || load.aside) fields += loadingFields(load);
  return fields;
}

/** Progress is measured against the file's size or, if that is unknown, the used memory that the file records. */
function loadingFields(load: LoadStats): string {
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
  return `\
loading_start_time:${load.startTime}\r
loading_total_bytes:${load.totalBytes}\r
loading_rdb_used_mem:${load.usedMemory}\r
loading_loaded_bytes:${load.loadedBytes}\r
loading_loaded_perc:${twoDecimals(percent)}\r
loading_eta_seconds:${eta}\r
`;
}

function statsFields({ native, rdb, replication, programs }: ObservedServer): string {
  const { lastStartUs, walks } = rdb.stats;
  const { full, partialOk, partialFailed } = replication.primarySide.stats;
  return native.info.stats(full, partialOk, partialFailed, programs.scripts.evicted, lastStartUs, walks);
}

const formatReplication = fieldFormatter();

function replicationFields({ replication }: ObservedServer): string {
  return formatReplication(replication.infoFields());
}

function latencyFields({ config, native }: ObservedServer): string {
  if (!config.bool('latency-tracking')) return '';
  const percentiles = config.value('latency-tracking-info-percentiles');
  return native.info.latencies(
    percentiles,
    percentiles.map((percentile) => formatDouble(percentile)),
  );
}

function clusterFields({ cluster }: ObservedServer): string {
  return `cluster_enabled:${cluster === null ? 0 : 1}\r\n${cluster?.databasesInfo() ?? ''}${cluster?.busInfo() ?? ''}`;
}

/** CLUSTER INFO */
function clusterInfoFields({ cluster }: ObservedServer): string {
  return cluster?.topology.views.info() ?? '';
}

/** An engine's memory is the size of its compiled code, and its overhead is the size of the sources. */
function scriptingFields({ config, programs: { functions, retained } }: ObservedServer): string {
  const { script, function: library } = retained.code;
  const engines = functions.engines.filter(
    ({ name }) => name !== 'JS' || config.choice('js-functions-enabled') !== 'no',
  );
  return formatFields([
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
  ]);
}
