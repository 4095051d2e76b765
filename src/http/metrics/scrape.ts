/** Collects /metrics. INFO is required; the metrics of any other command are left out if the user may not run it. */

import { type Fields, infoRows, parseInfo } from '../../base/info-text.js';
import type { Value } from '../../client/connection.js';
import type { Migration } from '../../client/moves/atomic.js';
import { NOT_APPLICABLE_FIELDS } from '../../observability/not-applicable.js';
import { END_STATES, readMigrations } from '../migrations.js';
import { countOf, histogramsOf, listOf, recordOf } from '../replies.js';
import type { Session } from '../session.js';
import { addBackup } from './backup.js';
import { addDatabases } from './databases.js';
import { addDurable } from './durable.js';
import { Exposition } from './exposition.js';
import { FIELD_METRICS } from './fields.js';
import { addGroup } from './group.js';
import { addTier } from './tier.js';
import { addWholeDatabases } from './whole-databases.js';

const STATUS_VALUES: Readonly<Record<string, number>> = { ok: 1, up: 1, err: 0, fail: 0, down: 0 };
const INSTANCE_LABELS =
  'role redis_version valkey_version redis_build_id os maxmemory_policy tcp_port run_id process_id master_replid'.split(
    ' ',
  );
/** Empty databases are reported up to this number. */
const MAX_EMPTY_DATABASES = 16;
const CONSTANT_FIELDS = new Set<string>(
  NOT_APPLICABLE_FIELDS.flatMap(({ reply, names }) => (reply === 'INFO' ? names : [])),
);
const KVASIR_METRICS = FIELD_METRICS.filter(({ field }) => !CONSTANT_FIELDS.has(field));

function numeric(text: string | undefined): number {
  return STATUS_VALUES[text ?? ''] ?? Number(text);
}

/** The fields of INFO metrics, from a server that lacks that section. Those that the user may not read are missing. */
async function askForMetricsFields({ home, clustered }: Session): Promise<Fields> {
  const databases = clustered ? 'cluster-databases' : 'databases';
  const [config, slowest] = await Promise.all([
    home.request(['CONFIG', 'GET', databases, 'io-threads']).then(recordOf),
    home.request(['SLOWLOG', 'GET', 1]),
  ]);
  const [id = 0, , usec = 0] = listOf(listOf(slowest)[0]);
  return {
    databases: `${config[databases] ?? 1}`,
    ...(Number(config['io-threads']) > 0 && { io_threads: `${config['io-threads']}` }),
    ...(Array.isArray(slowest) && { slowlog_last_id: `${id}`, slowlog_last_usec: `${usec}` }),
  };
}

export async function scrape(session: Session): Promise<Exposition> {
  const { home, clustered } = session;
  const [text, histograms, spikes, slowLength, clusterText, migrations] = await Promise.all([
    home.ask(['INFO', 'all', 'debug', 'search', 'metrics']),
    home.request(['LATENCY', 'HISTOGRAM']),
    home.request(['LATENCY', 'LATEST']),
    home.request(['SLOWLOG', 'LEN']),
    clustered ? home.request(['CLUSTER', 'INFO']) : null,
    clustered ? readMigrations(home) : null,
  ]);
  const info = parseInfo(`${text}\r\n${typeof clusterText === 'string' ? clusterText : ''}`);
  if (info.databases === undefined) Object.assign(info, await askForMetricsFields(session));
  const metrics = new Exposition();
  addInstance(metrics, info);
  metrics.gauge('redis_config_io_threads', 'The parameter io-threads.')(Number(info.io_threads));
  // `kvasir console` also serves Valkey, which measures the fields that are constant in Kvasir.
  const isKvasir = 'mem_snapshots' in info;
  for (const { field, name, type, help, divisor } of isKvasir ? KVASIR_METRICS : FIELD_METRICS)
    metrics.family(name, type, help)(numeric(info[field]) / divisor);
  addKeyspace(metrics, info, Number(info.databases));
  addDatabases(metrics, info);
  await addWholeDatabases(metrics, info, home);
  addCommands(metrics, info, histograms);
  addSlowEvents(metrics, info, spikes, slowLength);
  addReplication(metrics, info);
  addDurable(metrics, info);
  addGroup(metrics, info);
  addBackup(metrics, info);
  addTier(metrics, info);
  addCluster(metrics, info);
  if (migrations !== null) addMigrations(metrics, migrations);
  return metrics;
}

function addInstance(metrics: Exposition, info: Fields): void {
  metrics.gauge('redis_up', 'The server answered.')(1);
  metrics.gauge('redis_instance_info', 'Identity and role of the server.')(1, {
    ...Object.fromEntries(INSTANCE_LABELS.map((name) => [name, info[name]])),
    redis_mode: info.server_mode ?? info.redis_mode,
  });
  if (info.kvasir_version !== undefined) {
    const build = { version: info.kvasir_version, commit: info.redis_git_sha1 };
    metrics.gauge('kvasir_build_info', 'Version and commit of Kvasir.')(1, build);
  }
  const started = Math.floor(Number(info.server_time_usec) / 1e6) - Number(info.uptime_in_seconds);
  metrics.gauge('redis_start_time_seconds', 'Unix time of the start.')(started);
}

function addKeyspace(metrics: Exposition, info: Fields, databases: number): void {
  const keys = metrics.gauge('redis_db_keys', 'Keys.');
  const expiring = metrics.gauge('redis_db_keys_expiring', 'Keys with a TTL.');
  const hashes = metrics.gauge('redis_db_keys_with_expiring_items', 'Hashes with field TTLs.');
  const ttl = metrics.gauge('redis_db_avg_ttl_seconds', 'Estimated mean TTL.');
  for (let index = 0; index < Math.min(databases, MAX_EMPTY_DATABASES); index++) {
    keys(0, { db: `db${index}` });
    expiring(0, { db: `db${index}` });
  }
  for (const [index, row] of infoRows(info, 'db')) {
    const labels = { db: `db${index}` };
    keys(row.keys, labels);
    expiring(row.expires, labels);
    hashes(row.keys_with_volatile_items, labels);
    ttl(Number(row.avg_ttl) / 1000, labels);
  }
}

function addCommands(metrics: Exposition, info: Fields, histograms: Value): void {
  const stats = new Map(infoRows(info, 'cmdstat_'));
  const calls = metrics.counter('redis_commands_total', 'Calls.');
  const duration = metrics.counter('redis_commands_duration_seconds_total', 'Execution time.');
  const rejected = metrics.counter('redis_commands_rejected_calls_total', 'Calls refused before execution.');
  const failed = metrics.counter('redis_commands_failed_calls_total', 'Calls that failed in execution.');
  for (const [cmd, row] of stats) {
    calls(row.calls, { cmd });
    duration(Number(row.usec) / 1e6, { cmd });
    rejected(row.rejected_calls, { cmd });
    failed(row.failed_calls, { cmd });
  }

  const errors = metrics.counter('redis_errors_total', 'Error replies by code.');
  for (const [err, { count }] of infoRows(info, 'errorstat_')) errors(count, { err });

  const summary = metrics.family('redis_latency_percentiles_usec', 'summary', 'Execution time.');
  for (const [cmd, row] of infoRows(info, 'latency_percentiles_usec_')) {
    // Dashboards expect percentages in this label, such as 99.9.
    for (const [name, usec] of Object.entries(row)) summary(usec, { cmd, quantile: name.slice(1) });
    summary(stats.get(cmd)?.usec, { cmd }, '_sum');
    summary(stats.get(cmd)?.calls, { cmd }, '_count');
  }

  const histogram = metrics.family('redis_commands_latencies_usec', 'histogram', 'Execution time.');
  for (const [cmd, buckets] of histogramsOf(histograms)) {
    if (!stats.has(cmd)) continue;
    const total = buckets.at(-1)?.[1] ?? 0;
    for (const [bound, count] of buckets) histogram(count, { cmd, le: String(bound) }, '_bucket');
    histogram(total, { cmd, le: '+Inf' }, '_bucket');
    histogram(stats.get(cmd)!.usec, { cmd }, '_sum');
    histogram(total, { cmd }, '_count');
  }
}

function addSlowEvents(metrics: Exposition, info: Fields, spikes: Value, slowLength: Value): void {
  const time = metrics.gauge('redis_latency_spike_last', 'Unix time of the latest latency event.');
  const duration = metrics.gauge(
    'redis_latency_spike_duration_seconds',
    'Duration of the latest latency event.',
  );
  for (const [event, at, ms] of listOf(spikes).map(listOf)) {
    time(Number(at), { event_name: String(event) });
    duration(Number(ms) / 1000, { event_name: String(event) });
  }
  metrics.gauge('redis_slowlog_length', 'Entries in the slow log.')(countOf(slowLength));
  metrics.gauge('redis_slowlog_last_id', 'Id of the latest slow command.')(info.slowlog_last_id);
  metrics.gauge(
    'redis_last_slow_execution_duration_seconds',
    'Time of the latest slow command.',
  )(Number(info.slowlog_last_usec) / 1e6);
}

function addReplication(metrics: Exposition, info: Fields): void {
  const offset = metrics.gauge('redis_connected_slave_offset_bytes', 'Offset that a replica acknowledged.');
  const lag = metrics.gauge('redis_connected_slave_lag_seconds', 'Age of the last acknowledgement.');
  for (const [, row] of infoRows(info, 'slave')) {
    const labels = { slave_ip: row.ip, slave_port: row.port, slave_state: row.state };
    offset(row.offset, labels);
    lag(row.lag, labels);
  }
  if (info.master_host === undefined) return;
  const failed = metrics.gauge('kvasir_replica_failed_commands', 'Commands from the primary that failed.');
  failed(info.replica_failed_commands);
  const primary = { master_host: info.master_host, master_port: info.master_port };
  metrics.gauge('redis_slave_info', 'The primary.')(1, { ...primary, read_only: info.slave_read_only });
  metrics.gauge('redis_master_link_up', 'The primary is connected.')(
    numeric(info.master_link_status),
    primary,
  );
  for (const field of ['master_last_io_seconds_ago', 'master_sync_in_progress', 'slave_repl_offset'])
    metrics.gauge(`redis_${field}`, `The INFO field ${field}.`)(info[field], primary);
}

function addCluster(metrics: Exposition, info: Fields): void {
  for (const field of Object.keys(info).filter((name) => name.startsWith('cluster_'))) {
    const name = field.replace(/stats_(messages_(?:sent|received))$/, '$1_total').replace(/\W/g, '_');
    metrics.gauge(`redis_${name}`, `The INFO field ${field}.`)(numeric(info[field]));
  }
}

function addMigrations(metrics: Exposition, migrations: readonly Migration[]): void {
  const count = metrics.gauge('kvasir_slot_migrations', 'Running and recent slot migrations.');
  const phaseOf = ({ state }: Migration): string => (END_STATES.includes(state) ? state : 'running');
  for (const operation of ['export', 'import']) {
    const jobs = migrations.filter((job) => job.operation.toLowerCase() === operation);
    for (const state of ['running', ...END_STATES])
      count(jobs.filter((job) => phaseOf(job) === state).length, { operation, state });
  }
  const queued = migrations.reduce((sum, { remaining }) => sum + remaining, 0);
  metrics.gauge('kvasir_slot_migration_queued_bytes', 'Bytes that wait to be sent to targets.')(queued);
}
