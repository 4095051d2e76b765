/** The benchmark's command line. */
import { parseArgs } from 'node:util';
import type { OwnLoad } from './load/generator.js';
import type { BenchSettings } from './report/results.js';
import type { ServerProgram } from './servers/server.js';

export const USAGE = `Usage: npm run bench -- [options]

Compares Kvasir with Valkey: the server on one core, the load on another, alternating.

  --quick            build, then measure the README's chart alone, in three short rounds
  --only NAMES       comma-separated scenario names, * for anything
  --section NAMES    comma-separated prefixes of section titles, such as lists,sets
  --except NAMES     leave out the sections with these prefixes
  --full             every scenario, not only the standard ones
  --list             show the scenarios and modes, how long they take, and exit
  --kvasir PATH      Kvasir's server (bin/kvasir-server)
  --valkey PATH      Valkey's server (from $VALKEY_PEER/bin or ~/.cache/valkey-peer/bin, then PATH; installed if missing)
  --valkey2 PATH     another build of Valkey: the faster of the two counts
  --redis-server PATH  the headlines' second peer, or none (from $REDIS_PEER/bin or ~/.cache/redis-peer/bin; installed if missing)
  --load NAME        valkey-benchmark (the default where there is one) or own; without this option, headlines run with both
  --rounds N         alternating rounds (5)
  --seconds S        measured time of each run (1); valkey-benchmark rounds it to whole seconds
  --warmup S         unmeasured time before each run (0.25)
  --expiry-seconds S period over which hash fields expire (60)
  --keys N           default number of keys (1000000)
  --saved-keys N     keys of the data sets that are saved, loaded and prefetched (5000000)
  --value-size N     default value size in bytes (64)
  --server-core N    CPU of the server (0)
  --load-core N      CPU of the load generator (1)
  --features         measure prefetch, zero-copy replies, SIMD and Multipath TCP on and off instead
  --threads          measure requests a second and the main thread's busy time by io-threads, on all cores, instead
  --migration        measure slot migration under load instead
  --tries N          migrations per write rate (20)
  --rebalance        measure valkey-cli --cluster rebalance on 20 nodes instead
  --cluster          measure cluster mode instead
  --peers            measure elections for one real node among 1,999 mock peers instead
  --gossip           measure the bus's CPU time among twelve nodes instead, in 3 rounds; --only idle,reshard,publish,primaries
  --scale            measure durable clusters of 100, 500 and --nodes embedded servers instead; --only picks sizes
  --processes        measure a cluster of processes in both modes beside Valkey instead; --only kvasir,durable leaves Valkey out
  --nodes N          the nodes of those, half of them replicas (2000 and 100)
  --durable          measure durable-replication beside asynchronous replication and Valkey's WAIT instead
  --group            measure faults, GET and SET of a group beside Valkey with Sentinel and etcd instead; needs root
  --access           measure TLS, new connections, ACL rules and functions instead
  --rest             measure rest-port beside a plain node:http server instead
  --console          measure the cost of an open console and of scrapes instead, with --saved-keys keys
  --memory           measure the memory of sessions, counters, hashes and sorted sets beside Valkey and Redis instead
  --misses           measure the miss ratios of eviction policies instead; a cache takes --seconds (4) to turn over
  --trace FILE       for --misses: replay up to --keys requests of this file instead of generated loads; may be repeated
  --policy NAME      for --pressure: Kvasir's maxmemory-policy in the rows that evict (allkeys-lru)
  --compression      measure value-compression instead, in 3 rounds of 1 s
  --values FILE      for --compression: its lines, or a folder's files, instead of generated records; may be repeated
  --tier             measure a tier beside Kvrocks instead, on --keys values of 1024 bytes, in 3 rounds of 2 s; --only picks parts
  --start            measure the time to the first reply and the memory after --seconds of idling instead
  --redis            measure the loading of a Redis 8.8 file beside Redis instead
  --json             measure JSON documents beside valkey-json instead
  --json-module PATH the library of valkey-json, which Valkey loads for --json
  --types            measure sketches and time series beside Redis instead, in 3 rounds of 0.5 s; --only picks rows
  --bloom-module PATH  the library of RedisBloom, which Redis loads for --types
  --time-series-module PATH  the library of RedisTimeSeries, likewise
  --search           measure search instead, on up to --keys vectors or documents; --only fashion-mnist,generated,documents
  --stalls           measure how long heavy commands make other clients wait instead
  --pressure         measure retrying clients through disturbances of --seconds (2) instead, in 3 rounds, and snapshots
                     on a small host (small-*); --only picks some
  --cliffs           measure both sides of the core's thresholds for --seconds (0.25) instead, in 3 rounds; --only picks some
  --backup           measure the cost of backup-to, and a restore, instead
  --costs            measure INFO, cluster commands, the bus and Lua instead
  --sweep            measure the time inside each command instead
  --test-kit         measure a test suite on an embedded server beside ioredis-mock and a spawned Valkey instead
  --results FOLDER   folder whose results are overwritten (bench/results)
`;

const MODES = [
  'features',
  'threads',
  'migration',
  'rebalance',
  'cluster',
  'peers',
  'gossip',
  'scale',
  'processes',
  'durable',
  'group',
  'access',
  'console',
  'rest',
  'memory',
  'misses',
  'compression',
  'tier',
  'start',
  'redis',
  'json',
  'types',
  'search',
  'stalls',
  'pressure',
  'cliffs',
  'backup',
  'costs',
  'sweep',
  'test-kit',
] as const;
export type ModeName = (typeof MODES)[number];

/** The modes that have their own defaults. */
const MODE_TIMES: Partial<Record<ModeName, { rounds: string; seconds: string; warmup?: string }>> = {
  misses: { rounds: '1', seconds: '4' },
  gossip: { rounds: '3', seconds: '15' },
  processes: { rounds: '3', seconds: '1' },
  compression: { rounds: '3', seconds: '1' },
  tier: { rounds: '3', seconds: '2' },
  pressure: { rounds: '3', seconds: '2' },
  types: { rounds: '3', seconds: '0.5', warmup: '0.1' },
  cliffs: { rounds: '3', seconds: '0.25', warmup: '0.05' },
};

export interface Settings extends BenchSettings {
  savedKeys: number;
  tries: number;
  nodes: number;
  policy?: string;
}

/** The settings plus the resolved programs and paths. */
export interface ModeSettings extends Settings {
  /** Kvasir, then one or two builds of Valkey. */
  programs: ServerProgram[];
  own: OwnLoad;
  cores: [server: number, load: number];
  /** The other cores that the benchmark may use. */
  spareCores: readonly number[];
  /** The names of the rows to measure; empty for all. */
  only: readonly string[];
  folder: string;
  /** The root of the repository. */
  root: string;
  /** The path of docs/reference/benchmarks.md, or null if --results sends the output elsewhere. */
  manualPage: string | null;
}

const FLAGS = {
  only: { type: 'string' },
  section: { type: 'string' },
  except: { type: 'string' },
  full: { type: 'boolean', default: false },
  list: { type: 'boolean', default: false },
  quick: { type: 'boolean', default: false },
  features: { type: 'boolean', default: false },
  threads: { type: 'boolean', default: false },
  migration: { type: 'boolean', default: false },
  rebalance: { type: 'boolean', default: false },
  cluster: { type: 'boolean', default: false },
  peers: { type: 'boolean', default: false },
  gossip: { type: 'boolean', default: false },
  scale: { type: 'boolean', default: false },
  processes: { type: 'boolean', default: false },
  nodes: { type: 'string' },
  durable: { type: 'boolean', default: false },
  group: { type: 'boolean', default: false },
  access: { type: 'boolean', default: false },
  rest: { type: 'boolean', default: false },
  console: { type: 'boolean', default: false },
  memory: { type: 'boolean', default: false },
  misses: { type: 'boolean', default: false },
  trace: { type: 'string', multiple: true },
  policy: { type: 'string' },
  compression: { type: 'boolean', default: false },
  values: { type: 'string', multiple: true },
  tier: { type: 'boolean', default: false },
  start: { type: 'boolean', default: false },
  redis: { type: 'boolean', default: false },
  json: { type: 'boolean', default: false },
  search: { type: 'boolean', default: false },
  backup: { type: 'boolean', default: false },
  stalls: { type: 'boolean', default: false },
  pressure: { type: 'boolean', default: false },
  cliffs: { type: 'boolean', default: false },
  'json-module': { type: 'string' },
  types: { type: 'boolean', default: false },
  'bloom-module': { type: 'string' },
  'time-series-module': { type: 'string' },
  costs: { type: 'boolean', default: false },
  sweep: { type: 'boolean', default: false },
  'test-kit': { type: 'boolean', default: false },
  tries: { type: 'string', default: '20' },
  kvasir: { type: 'string' },
  valkey: { type: 'string' },
  valkey2: { type: 'string' },
  'redis-server': { type: 'string' },
  load: { type: 'string' },
  rounds: { type: 'string' },
  seconds: { type: 'string' },
  warmup: { type: 'string' },
  'expiry-seconds': { type: 'string', default: '60' },
  keys: { type: 'string', default: '1000000' },
  'saved-keys': { type: 'string', default: '5000000' },
  'value-size': { type: 'string' },
  'server-core': { type: 'string', default: '0' },
  'load-core': { type: 'string', default: '1' },
  results: { type: 'string' },
  help: { type: 'boolean', default: false },
} as const;

export type Flags = ReturnType<typeof parseArgs<{ options: typeof FLAGS }>>['values'];

function numberOption(name: string, text: string, low: number, high: number, whole = true): number {
  const value = Number(text);
  if (!Number.isFinite(value) || value < low || value > high || (whole && !Number.isInteger(value))) {
    throw new Error(`--${name} must be ${whole ? 'a whole number' : 'a number'} from ${low} to ${high}`);
  }
  return value;
}

export function parseOptions(argv: readonly string[]): {
  flags: Flags;
  mode: ModeName | undefined;
  settings: Settings;
} {
  const { values } = parseArgs({ args: [...argv], options: FLAGS });
  const [mode, second] = MODES.filter((name) => values[name]);
  const conflict =
    second ?? (['quick', 'section', 'except', 'full', 'load'] as const).find((name) => values[name]);
  if (mode && conflict) throw new Error(`--${mode} cannot be combined with --${conflict}`);
  if (values.trace && mode !== 'misses') throw new Error('--trace needs --misses');
  if (values.values && mode !== 'compression') throw new Error('--values needs --compression');
  if (values.policy && mode !== 'pressure') throw new Error('--policy needs --pressure');
  if (values.quick && (values.only || values.section || values.full))
    throw new Error('--quick cannot be combined with --only, --section or --full');
  if (values.except !== undefined && (values.quick || values.only))
    throw new Error('--except cannot be combined with --quick or --only');
  if (values.load !== undefined && values.load !== 'own' && values.load !== 'valkey-benchmark') {
    throw new Error('--load must be own or valkey-benchmark');
  }
  const time = values.quick
    ? { rounds: '3', seconds: '0.5', warmup: '0.1' }
    : { rounds: '5', seconds: '1', warmup: '0.25', ...(mode && MODE_TIMES[mode]) };
  const settings = {
    rounds: numberOption('rounds', values.rounds ?? time.rounds, 1, 1000),
    seconds: numberOption('seconds', values.seconds ?? time.seconds, 0.1, 3600, false),
    warmup: numberOption('warmup', values.warmup ?? time.warmup, 0, 3600, false),
    expirySeconds: numberOption('expiry-seconds', values['expiry-seconds'], 1, 3600, false),
    ...(values.policy && { policy: values.policy }),
    tries: numberOption('tries', values.tries, 1, 1000),
    nodes: numberOption('nodes', values.nodes ?? (values.scale ? '2000' : '100'), 6, 2000),
    keys: numberOption('keys', values.keys, 1, 1e9),
    savedKeys: numberOption('saved-keys', values['saved-keys'], 1000, 1e9),
    valueSize: numberOption('value-size', values['value-size'] ?? (values.tier ? '1024' : '64'), 0, 2 ** 29),
    serverCore: numberOption('server-core', values['server-core'], 0, 1023),
    loadCore: numberOption('load-core', values['load-core'], 0, 1023),
  };
  if (settings.nodes % 2 !== 0) throw new Error('--nodes must be even: each primary has one replica');
  return { flags: values, mode, settings };
}
