import {
  bool,
  bytes,
  choice,
  DEBUG,
  DENY_LOADING,
  HIDDEN,
  IMMUTABLE,
  INT_MAX,
  INT64_MAX,
  int,
  MB,
  SENSITIVE,
  special,
  text,
} from '../parameter.js';
import * as s from '../special.js';
import { mptcpAvailable } from '../validate.js';

const disklessLoads = ['disabled', 'on-empty-db', 'swapdb', 'flush-before-load'] as const;
const propagationErrors = ['ignore', 'panic', 'panic-on-replicas'] as const;

export const replication = [
  special('replicaof', s.replicaOf, {
    description: 'Host and port of the primary. At run time, use REPLICAOF.',
    flags: IMMUTABLE,
    alias: 'slaveof',
  }),
  text('primaryuser', null, {
    description: 'User for logging in to the primary.',
    flags: SENSITIVE,
    alias: 'masteruser',
  }),
  bytes('primaryauth', null, {
    description: 'Password for logging in to the primary.',
    flags: SENSITIVE,
    alias: 'masterauth',
  }),
  int('repl-backlog-size', 1, INT64_MAX, 10 * MB, {
    description: 'Replication log kept for partial syncs.',
    unit: 'memory',
    clamp: { min: 16n * 1024n, max: INT64_MAX, atLoad: false },
    variable: 'core.replication.backlog_size',
  }),
  int('repl-backlog-ttl', 0, INT64_MAX, 3600, {
    description: 'Seconds that it is kept without replicas; 0 for ever, as with `durable-replication`.',
  }),
  bool('repl-throttling-enabled', false, {
    description: 'Slow the writers while a replica has a quarter of its output limit unsent.',
    flags: HIDDEN,
    variable: 'engine.throttle.enabled',
  }),
  int('repl-timeout', 1, INT_MAX, 60, { description: 'Seconds of silence that end a link.' }),
  int('repl-ping-replica-period', 1, INT_MAX, 10, {
    description: 'Seconds between pings to replicas.',
    alias: 'repl-ping-slave-period',
  }),
  bool('repl-diskless-sync', true, {
    description: 'Send snapshots straight to the socket.',
    flags: DEBUG,
    variable: 'core.settings.diskless_sync',
  }),
  int('repl-diskless-sync-delay', 0, INT_MAX, 5, {
    description: 'Seconds to wait for more replicas to share a snapshot.',
  }),
  int('repl-diskless-sync-max-replicas', 0, INT_MAX, 0, {
    description: 'Number of waiting replicas that ends this delay; 0 for none.',
  }),
  choice('repl-diskless-load', disklessLoads, 'disabled', {
    description: 'Load snapshots straight from the socket. `swapdb` keeps the old data meanwhile.',
    flags: DEBUG | DENY_LOADING,
  }),
  bool('dual-channel-replication-enabled', false, {
    description: 'Let the replica buffer new writes during a full sync.',
    flags: DEBUG,
    variable: 'core.settings.dual_channel',
  }),
  bool('repl-disable-tcp-nodelay', false, {
    description: 'Send fewer, larger packets to replicas that connect from now on, at the cost of delay.',
    variable: 'core.settings.repl_disable_tcp_nodelay',
  }),
  bool('repl-mptcp', false, {
    description: 'Connect to the primary with Multipath TCP.',
    flags: IMMUTABLE,
    valid: mptcpAvailable,
  }),
  bool('durable-replication', false, {
    description:
      'Acknowledge a write only when a [failover cannot lose it](guarantees.md#durable-replication).',
    origin: 'kvasir',
  }),
  int('durable-replication-buffer-limit', 64 * 1024, INT64_MAX, 32 * MB, {
    description: 'Held replies and uncommitted writes at which waiting clients are no longer read.',
    origin: 'kvasir',
    unit: 'memory',
    variable: 'core.settings.durable_buffer_limit',
  }),
  int('durable-replica-max-lag', 0, INT_MAX, 50, {
    description:
      'In a group or durable cluster, the milliseconds that a replica may lag behind the quickest before it [leaves the in-sync set](guarantees.md#a-slow-replica); 0 for no limit.',
    origin: 'kvasir',
  }),
  int('durable-replica-timeout', 0, INT_MAX, 0, {
    description:
      'Milliseconds that a write waits for any connected replica, even the last; 0 or more than `cluster-node-timeout` for that timeout.',
    origin: 'kvasir',
  }),
  int('min-replicas-to-write', 0, INT_MAX, 0, {
    description: 'Refuse writes with fewer healthy replicas.',
    alias: 'min-slaves-to-write',
    variable: 'core.settings.min_replicas_to_write',
  }),
  int('min-replicas-max-lag', 0, INT_MAX, 10, {
    description: 'Seconds since its last acknowledgement for which a replica is healthy.',
    alias: 'min-slaves-max-lag',
    variable: 'core.settings.min_replicas_max_lag_s',
  }),
  bool('replica-read-only', true, {
    description: "Refuse clients' writes on a replica.",
    flags: DEBUG,
    alias: 'slave-read-only',
    variable: 'core.keyspace.replica_read_only',
  }),
  bool('replica-serve-stale-data', true, {
    description: 'Answer reads while the link is down.',
    alias: 'slave-serve-stale-data',
    variable: 'core.settings.replica_serve_stale_data',
  }),
  bool('replica-ignore-maxmemory', true, {
    description: 'Leave eviction to the primary.',
    alias: 'slave-ignore-maxmemory',
    variable: 'core.settings.replica_ignore_maxmemory',
  }),
  bool('replica-ignore-disk-write-errors', false, {
    description: 'Keep applying writes that cannot be persisted.',
  }),
  bool('replica-lazy-flush', true, {
    description: 'Free the old data in the background at a full sync.',
    alias: 'slave-lazy-flush',
  }),
  int('replica-priority', 0, INT_MAX, 100, {
    description:
      'Rank for promotion in a group or by Sentinel, lowest first. With 0, only `FAILOVER TO` promotes it.',
    alias: 'slave-priority',
    variable: 'core.settings.replica_priority',
  }),
  bool('replica-announced', true, { description: 'Let Sentinel list this replica.' }),
  text('replica-announce-ip', null, {
    description: 'Address reported to the primary.',
    alias: 'slave-announce-ip',
  }),
  int('replica-announce-port', 0, 65535, 0, {
    description: 'Port reported to the primary.',
    alias: 'slave-announce-port',
  }),
  choice('propagation-error-behavior', propagationErrors, 'ignore', {
    description: 'Reaction when a command from the primary or the AOF fails.',
  }),
] as const;
