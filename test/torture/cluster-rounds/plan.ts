/** The settings of a cluster round (round.ts). */
import { NO_WHOLE_DATABASE } from '../../../src/base/whole-databases.js';
import type { Random } from '../../interop/differential/random.js';
import { FAILOVER_PORT, nodeAddress, PORT } from '../../support/namespaces.js';
import type { Parameters, Program } from '../walk/process.js';

/**
 * `default` allows the losses in docs/reference/guarantees.md, and the others allow none. `durable` turns on durable-replication,
 * `strict` does not, and `valkey` runs Valkey nodes and counts a write as acknowledged once WAIT has confirmed it.
 * `group` runs a failover group instead of a cluster: one shard, which may include witnesses.
 */
export type Mode = 'default' | 'durable' | 'strict' | 'valkey' | 'group';

export const isDurable = (mode: Mode): boolean => mode === 'durable' || mode === 'group';

export const GROUP_NAME = 'main';

/** Every node has this port for a whole database. */
export const portOfDatabase = (db: number): number => 6400 + db;

export interface RoundSettings {
  readonly seed: number;
  readonly index: number;
  readonly mode: Mode;
  readonly program: Program;
  readonly serverOptions: readonly string[];
  readonly directory: string;
  readonly patienceMs: number;
  readonly episodes: number;
  /** A `Date.now()` timestamp after which no episode of faults begins, except the round's first. */
  readonly deadline: number | undefined;
}

export type Persistence = 'none' | 'rdb' | 'everysec' | 'always';

export interface Plan {
  /** The number of replicas per shard. */
  readonly replicas: number;
  readonly witnesses: number;
  readonly nodeTimeoutMs: number;
  readonly persistence: Persistence;
  readonly databases: number;
  /** first-whole-database */
  readonly firstWhole: number;
  readonly parameters: Parameters;
}

const PERSISTENCE: Record<Persistence, Parameters> = {
  none: {},
  rdb: { save: '5 1', appendonly: 'no' },
  everysec: { appendonly: 'yes', appendfsync: 'everysec', 'auto-aof-rewrite-min-size': '64kb' },
  always: { appendonly: 'yes', appendfsync: 'always', 'auto-aof-rewrite-min-size': '64kb' },
};

export function drawPlan(random: Random, mode: Mode): Plan {
  const replicas = random.pick([1, 1, 2]);
  const nodeTimeoutMs = random.pick([1000, 1500, 2000]);
  const persistence = random.pick(['none', 'rdb', 'everysec', 'always', 'always'] as const);
  const firstWhole = isDurable(mode) && random.chance(0.5) ? 1 : NO_WHOLE_DATABASE;
  const databases = firstWhole === NO_WHOLE_DATABASE ? random.pick([1, 3]) : 6;
  const disklessLoad = random.pick(['disabled', 'swapdb']);
  const parameters: Parameters = {
    'protected-mode': 'no',
    'cluster-enabled': 'yes',
    'cluster-node-timeout': nodeTimeoutMs,
    'cluster-databases': databases,
    // The checks rely on each node staying in its shard.
    'cluster-allow-replica-migration': 'no',
    'cluster-require-full-coverage': random.pick(['no', 'no', 'yes']),
    'cluster-replica-validity-factor': random.pick([0, 10]),
    'cluster-manual-failover-timeout': random.pick([1000, 3000]),
    'repl-ping-replica-period': 1,
    'repl-timeout': random.pick([4, 60]),
    'repl-backlog-size': random.pick(['16kb', '10mb']),
    'repl-diskless-sync': random.pick(['yes', 'no']),
    'repl-diskless-sync-delay': 0,
    // Use diskless load only without persistence, because the files are outdated for a while after such a
    // load.
    'repl-diskless-load': persistence === 'none' ? disklessLoad : 'disabled',
    'dual-channel-replication-enabled': random.pick(['yes', 'no']),
    // Slows snapshots down, so that faults can happen during full syncs and slot exports.
    'rdb-key-save-delay': random.pick([0, 2000]),
    'shutdown-timeout': 1,
    ...PERSISTENCE[persistence],
    ...(mode === 'durable' && { 'durable-replication': 'yes' }),
    ...(firstWhole !== NO_WHOLE_DATABASE && {
      'first-whole-database': firstWhole,
      'database-ports': `${firstWhole}-${databases - 1} ${portOfDatabase(firstWhole)}`,
    }),
  };
  const plan = { replicas, witnesses: 0, nodeTimeoutMs, persistence, databases, firstWhole, parameters };
  return mode === 'group' ? asGroup(random, plan) : plan;
}

/** The group has three or five nodes, which all vote. */
function asGroup(random: Random, plan: Plan): Plan {
  const witnesses = plan.replicas === 1 ? 1 : random.pick([0, 0, 2]);
  const peers = Array.from(
    { length: 1 + plan.replicas + witnesses },
    (_, host) => `${nodeAddress(host)}:${PORT}`,
  );
  const parameters = {
    ...plan.parameters,
    'cluster-enabled': 'no',
    'failover-group': GROUP_NAME,
    'failover-peers': peers.join(' '),
    'failover-port': FAILOVER_PORT,
    ...(random.chance(0.5) && { 'cluster-bus-password': 'torture' }),
  };
  return { ...plan, witnesses, parameters };
}

/**
 * The command that waits until every node of the shard has the writes of the calling connection: WAITAOF if
 * persistence is `always`, otherwise WAIT.
 */
export function confirmation({ persistence, replicas }: Plan, timeoutMs: number): (string | number)[] {
  return persistence === 'always' ? ['WAITAOF', 1, replicas, timeoutMs] : ['WAIT', replicas, timeoutMs];
}

export function isConfirmed({ replicas }: Plan, reply: unknown): boolean {
  return Array.isArray(reply) ? reply[0] === 1 && reply[1] === replicas : reply === replicas;
}
