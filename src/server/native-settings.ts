/** Keeps the core's settings in step with the configuration. */
import { ServerError } from '../base/server-error.js';
import { type Config, findParameter } from '../config/config.js';
import type { ParameterName } from '../config/parameters.js';
import type { NativeServer } from '../native/addon.js';
import type { Log } from '../observability/log.js';
import { REDIS_VERSION, VALKEY_VERSION } from '../version.js';

/** Parameters whose value the data plane reads as it is, by name. */
const NATIVE_PARAMETERS: readonly ParameterName[] = [
  'maxclients',
  'proto-max-bulk-len',
  'tls-cluster',
  'hash-max-listpack-entries',
  'hash-max-listpack-value',
  'list-max-listpack-size',
  'list-compress-depth',
  'set-max-intset-entries',
  'set-max-listpack-entries',
  'set-max-listpack-value',
  'zset-max-listpack-entries',
  'zset-max-listpack-value',
  'stream-node-max-bytes',
  'stream-node-max-entries',
  'hll-sparse-max-bytes',
  'appendfsync',
  'no-appendfsync-on-rewrite',
  'aof-timestamp-enabled',
  'appendonly',
  'propagation-error-behavior',
  'repl-backlog-size',
  'repl-diskless-sync',
  'dual-channel-replication-enabled',
  'cluster-slot-stats-enabled',
  'cluster-allow-reads-when-down',
  'cluster-allow-pubsubshard-when-down',
  'replica-serve-stale-data',
  'replica-ignore-disk-write-errors',
  'rdbcompression',
  'rdbchecksum',
  'rdb-version-check',
  'rdb-key-save-delay',
  'snapshot-memory-limit',
  'key-load-delay',
  'loading-process-events-interval-bytes',
  'client-query-buffer-limit',
  'timeout',
  'client-default-resp',
  'tcp-keepalive',
  'io-threads',
  'io-threads-always-active',
  'io-uring',
  'prefetch-batch-max-size',
  'min-string-size-avoid-copy-reply',
  'max-new-connections-per-cycle',
  'max-new-tls-connections-per-cycle',
  'active-expire-effort',
  'protected-mode',
  'latency-tracking',
  'activerehashing',
  'latency-monitor-threshold',
  'commandlog-execution-slower-than',
  'commandlog-request-larger-than',
  'commandlog-reply-larger-than',
  'commandlog-slow-execution-max-len',
  'commandlog-large-request-max-len',
  'commandlog-large-reply-max-len',
  'enable-debug-command',
  'enable-module-command',
  'hide-user-data-from-log',
  'loglevel',
  'lazyfree-lazy-user-del',
  'lazyfree-lazy-user-flush',
  'lazyfree-lazy-expire',
  'lazyfree-lazy-server-del',
  'lfu-log-factor',
  'lfu-decay-time',
  'maxmemory',
  'maxmemory-clients',
  'maxmemory-policy',
  'maxmemory-samples',
  'maxmemory-eviction-tenacity',
  'lazyfree-lazy-eviction',
  'replica-ignore-maxmemory',
  'min-replicas-to-write',
  'min-replicas-max-lag',
  'replica-read-only',
  'import-mode',
  'extended-redis-compatibility',
  'availability-zone',
  'notify-keyspace-events',
  'tracking-table-max-keys',
];

/** The logs of COMMANDLOG: the index of each with the parameters of its threshold and its length. */
const COMMANDLOGS = [
  ['commandlog-execution-slower-than', 'commandlog-slow-execution-max-len'],
  ['commandlog-request-larger-than', 'commandlog-large-request-max-len'],
  ['commandlog-reply-larger-than', 'commandlog-large-reply-max-len'],
] as const;

/** Pushes all settings now, and each one again when it changes. */
export function followConfig(native: NativeServer, config: Config, log: Log): void {
  for (const name of NATIVE_PARAMETERS) pushSetting(native, config, name);
  native.setting('server-version', VALKEY_VERSION);
  native.setting('redis-version', REDIS_VERSION);
  pushOutputLimits(native, config);
  pushSpillDirectory(native, config);
  selectLocale(native, config.str('locale-collate'), log);
  config.onApply('locale-collate', () =>
    native.collate(config.str('locale-collate')) ? undefined : 'Invalid locale name',
  );
  config.onChange((names) => {
    for (const name of names) {
      if (NATIVE_PARAMETERS.includes(name)) pushSetting(native, config, name);
    }
    if (names.includes('client-output-buffer-limit')) pushOutputLimits(native, config);
    if (names.includes('dir')) pushSpillDirectory(native, config);
    trimCommandlogs(native, config, names);
    if (names.includes('maxmemory')) warnOfEviction(native, config.int('maxmemory'), log);
  });
}

function pushSetting(native: NativeServer, config: Config, name: ParameterName): void {
  const value = config.raw(findParameter(name)!);
  if (!native.setting(name, typeof value === 'bigint' ? Number(value) : (value ?? ''))) {
    throw new Error(`the native core has no setting '${name}'`);
  }
}

function pushOutputLimits(native: NativeServer, config: Config): void {
  const { normal, replica, pubsub } = config.value('client-output-buffer-limit');
  native.setting(
    'client-output-buffer-limit',
    [normal, replica, pubsub].map((l) => [Number(l.hard), Number(l.soft), l.softSeconds]),
  );
}

/** A server that keeps no files never spills. */
function pushSpillDirectory(native: NativeServer, { directory }: Config): void {
  native.setting('snapshot-spill-directory', directory.isScratch ? '' : directory.path);
}

/** A configured locale must exist; the environment's may be missing. */
function selectLocale(native: NativeServer, locale: string, log: Log): void {
  if (native.collate(locale)) return;
  if (locale !== '') {
    throw new ServerError(
      'ERR_KVASIR_CONFIG',
      `Failed to configure LOCALE for invalid locale name: '${locale}'.`,
    );
  }
  log.warning(
    "Warning: Failed to configure LOCALE derived from the environment variables, using the default locale 'C'.",
  );
}

/** A shorter log loses its oldest entries at once; one that is switched off keeps them. */
function trimCommandlogs(native: NativeServer, config: Config, changed: readonly ParameterName[]): void {
  for (const [type, [threshold, length]] of COMMANDLOGS.entries()) {
    if (!changed.includes(threshold) && !changed.includes(length)) continue;
    if (config.int(threshold) < 0 || config.int(length) === 0) continue;
    native.commandlog('trim', type, config.int(length));
  }
}

function warnOfEviction(native: NativeServer, limit: number, log: Log): void {
  const { used } = native.memory();
  if (limit === 0 || limit >= used) return;
  log.warning(
    `WARNING: the new maxmemory value set via CONFIG SET (${limit}) is smaller than the current memory usage ` +
      `(${used}). This will result in key eviction and/or the inability to accept new write commands depending on ` +
      'the maxmemory-policy.',
  );
}
