/** Draws the topology of a walk (a round of random actions, see walk.ts) and the settings of its nodes. */
import type { Random } from '../../interop/differential/random.js';
import { DATABASES } from '../dataset.js';
import type { Parameters, Program } from './process.js';

/** The prefix of the keys of writer.ts, so that no key is mistaken for a command option. */
export const TAG = '{t}';

type Choices = Record<string, readonly (string | number)[]>;

/** Drawn for each node, and again by CONFIG SET. A value that is listed twice is twice as likely. */
export const SETTINGS: Choices = {
  appendonly: ['yes', 'yes', 'no'],
  appendfsync: ['always', 'everysec', 'everysec', 'no'],
  save: ['', '3600 1', '3600 1', '1 1'],
  'aof-use-rdb-preamble': ['yes', 'no'],
  'aof-timestamp-enabled': ['no', 'no', 'yes'],
  'auto-aof-rewrite-min-size': ['64mb', '64mb', '32kb'],
  'no-appendfsync-on-rewrite': ['no', 'no', 'no', 'yes'],
  'stop-writes-on-bgsave-error': ['yes', 'yes', 'no'],
  rdbcompression: ['yes', 'no'],
  'repl-diskless-sync': ['yes', 'no'],
  'repl-diskless-load': ['disabled', 'disabled', 'swapdb', 'flush-before-load', 'on-empty-db'],
  'dual-channel-replication-enabled': ['yes', 'no'],
  'repl-backlog-size': ['16kb', '1mb'],
  'lazyfree-lazy-user-flush': ['yes', 'no'],
  hz: [10, 50],
  // Microseconds per key, for about 100 keys. Simulates a data set that is slow to save.
  'rdb-key-save-delay': [0, 0, 1000, 5000, 10_000],
};

/**
 * Limits that are set only at run time. At start-up they would slow the start down, or make the node refuse
 * every write for the whole round.
 */
export const LIMITS: Choices = {
  'key-load-delay': [0, 2000, 40_000],
  'client-output-buffer-limit': ['replica 64kb 0 0', 'replica 0 0 0', 'normal 4mb 0 0', 'normal 0 0 0'],
  'min-replicas-to-write': [0, 0, 1],
};

const FIXED: Parameters = {
  'enable-debug-command': 'yes',
  'busy-reply-threshold': 10,
  'repl-diskless-sync-delay': 0,
  'repl-ping-replica-period': 1,
  'loading-process-events-interval-bytes': 1024,
  'shutdown-timeout': 1,
};

/** Valkey nodes are not under test. These values avoid the cases in which their data is not a state of the history. */
export const VALKEY_SETTINGS: Parameters = {
  // Their client buffers can cause evictions.
  maxmemory: 0,
  // A rewrite as commands drops the pending entries of a stream that have been trimmed.
  'aof-use-rdb-preamble': 'yes',
  // With save points, FLUSHALL saves in the middle of its transaction.
  save: '',
};

const KVASIR_SETTINGS: Choices = {
  'io-threads': [1, 1, 2, 3],
  'io-threads-always-active': ['yes'],
  'snapshot-memory-limit': ['1mb', '32mb'],
  'command-slice-threshold': [1, 4, 100, 10_000],
  'repl-throttling-enabled': ['no', 'yes'],
  'hotkeys-top-k': [0, 16],
  'hotkeys-sampling-percentage': [1, 100],
  'debug-force-defrag': ['no', 'no', 'no', 'no', 'no', 'no', 'no', 'yes'],
};

/** maxmemory is far above the data set plus the limit for clients, so that any eviction is a bug. */
const AMPLE_MEMORY: Parameters = {
  maxmemory: '40mb',
  'maxmemory-clients': '4mb',
  'maxmemory-policy': 'allkeys-lru',
};

export interface NodePlan {
  readonly kind: Program['kind'];
  /** The index of the node that this node replicates; undefined for the first node. */
  readonly upstream: number | undefined;
  readonly parameters: Parameters;
  /** Whether the AOF directory exists before the first start. */
  readonly hasAofDirectory: boolean;
}

export interface Plan {
  readonly nodes: readonly NodePlan[];
  readonly steps: number;
  /** Use the commands that only Redis has. Valkey lacks them, so the reference server is Kvasir. */
  readonly redisCommands: boolean;
  /**
   * Use the types that Valkey needs modules for. Kvasir is then the reference server, and also loads the
   * files that are checked.
   */
  readonly moduleTypes: boolean;
  readonly tls: boolean;
  /** Route replication through proxies that can stall or cut it (relay.ts). */
  readonly relays: boolean;
  /**
   * With `tight`, keys are evicted, so data are compared between nodes but not with the recorded writes
   * (history.ts).
   */
  readonly memory: 'unlimited' | 'ample' | 'tight';
  readonly databases: readonly number[];
  /** The chance that the writer changes its database before an operation. */
  readonly selectChance: number;
  /** The megabytes of large strings to add, so that files and transfers span many buffers. */
  readonly ballast: number;
}

export function drawPlan(random: Random, hasValkey: boolean): Plan {
  const draw = (choices: Choices): Parameters =>
    Object.fromEntries(Object.entries(choices).map(([name, values]) => [name, random.pick(values)]));
  const count = random.pick([1, 1, 2, 2, 2, 3]);
  const valkeyAt = count > 1 && random.chance(0.3) ? random.int(0, count - 1) : -1;
  const memory = random.pick(['unlimited', 'unlimited', 'unlimited', 'unlimited', 'ample', 'tight'] as const);
  const common = {
    ...FIXED,
    ...(memory === 'ample' && AMPLE_MEMORY),
    'repl-timeout': random.pick([3, 3600, 3600]),
  };
  const nodes = Array.from({ length: count }, (_, i): NodePlan => {
    const kind = i === valkeyAt && hasValkey ? 'valkey' : 'kvasir';
    return {
      kind,
      upstream: i === 0 ? undefined : random.int(0, i - 1),
      parameters: {
        ...common,
        ...draw(SETTINGS),
        ...(kind === 'kvasir' ? draw(KVASIR_SETTINGS) : VALKEY_SETTINGS),
      },
      hasAofDirectory: random.chance(0.85),
    };
  });
  return {
    nodes,
    steps: random.int(20, 50),
    redisCommands: valkeyAt < 0 && random.chance(0.1),
    tls: random.chance(0.3),
    relays: random.chance(0.5),
    memory,
    databases: random.shuffle([...DATABASES]).slice(0, random.int(1, 3)),
    selectChance: random.pick([0.001, 0.02, 0.5]),
    ballast: random.pick(memory === 'ample' ? [0, 1] : [0, 0, 0, 0, 1, 1, 2, 14]),
    moduleTypes: valkeyAt < 0 && random.chance(0.2),
  };
}
